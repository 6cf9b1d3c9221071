"""The same as client.js, with the clients from PyPI."""

import json
import sys

import anthropic
import openai

OPENAI, ANTHROPIC = openai.OpenAI(), anthropic.Anthropic()


def ask(request):
    if sys.argv[1] == "openai":
        chunks = OPENAI.chat.completions.create(**request, stream=True)
        return "".join(chunk.choices[0].delta.content or "" for chunk in chunks)
    with ANTHROPIC.messages.stream(**request) as stream:
        return stream.get_final_text()


for line in sys.stdin:
    try:
        answer = ask(json.loads(line))
    except Exception:  # A killed gateway shows as an error of whichever HTTP library the client uses.
        answer = None
    print(json.dumps(answer), flush=True)
