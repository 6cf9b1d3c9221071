"""The vendors' Python clients use a gateway in front of a stand-in service. Charges must equal its bill."""

import argparse
import csv
import json
import math
import warnings
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import anthropic
import openai
from anthropic import Anthropic
from openai import OpenAI

from gateway import Gateway, Json, destination, running
from service import ADDRESS, BILLS, MP3, PDF, PNG, PRICES, REGION_FACTOR, SEARCH_FEE, SECRET, Service, encoded

TEXT = f"Grüße an {ADDRESS}, and revoke {SECRET} now"
PROMPT = f"Send <<{TEXT}>>"
SCHEMA = {"type": "object", "properties": {"text": {"type": "string"}}}
PNG_URL, PDF_URL = f"data:image/png;base64,{encoded(PNG)}", f"data:application/pdf;base64,{encoded(PDF)}"
BUDGET = 50
SHORT: Json = {"model": "model", "messages": [{"role": "user", "content": PROMPT}]}


def policy(port: int) -> str:
    text = f"version = 1\nbudgets.all.money = {BUDGET}\nbudgets.small = {{ tokens = 1, purposes = ['overdraw'] }}\n"
    text += "budgets.turns = { tokens = 200_000, purposes = ['parallel'] }\n"
    rates = ", ".join(f"{kind} = {price}" for kind, price in PRICES.items())
    for name in ("openai", "anthropic"):
        text += f"[destinations.{name}]\nurl = 'http://127.0.0.1:{port}'\ntrust = 'contracted'\njob_tokens = 1\n"
        text += f"prices.model = {{ {rates}, tiers.batch = 0.5, tiers.us = {REGION_FACTOR}, search = {SEARCH_FEE} }}\n"
        text += "prices.unit = { minute = 0.006, characters = 15, image = 0.04 }\n"
    return text


@contextmanager
def rejected(reason: str) -> Iterator[None]:
    try:
        yield
    except (openai.APIStatusError, anthropic.APIStatusError) as error:
        assert reason in str(error), error
    else:
        raise AssertionError(f"expected: {reason}")


def chat(client: OpenAI, stream: bool) -> None:
    def turn() -> Json:
        if not stream:
            return dict(client.chat.completions.create(**request).choices[0].message.to_dict())
        with client.chat.completions.stream(**request) as events:
            whole = events.get_final_completion()
        assert whole.usage is None, "the client did not ask for usage"
        return dict(whole.choices[0].message.to_dict())

    content = [
        {"type": "text", "text": PROMPT},
        {"type": "image_url", "image_url": {"url": PNG_URL}},
        {"type": "file", "file": {"filename": "a.pdf", "file_data": PDF_URL}},
        {"type": "input_audio", "input_audio": {"format": "mp3", "data": encoded(MP3)}},
    ]
    request: Json = {"model": "model", "reasoning_effort": "low", "messages": [{"role": "user", "content": content}]}
    request["tools"] = [{"type": "function", "function": {"name": "send", "parameters": SCHEMA, "strict": True}}]
    said = turn()
    assert json.loads(said["tool_calls"][0]["function"]["arguments"]) == {"text": TEXT}, said
    request["messages"] += [said, {"role": "tool", "tool_call_id": "call_1", "content": f"sent to {ADDRESS}"}]
    assert turn()["content"] == TEXT


def responses(client: OpenAI, stream: bool, store: bool) -> None:
    def turn() -> Json:
        if not stream:
            return dict(client.responses.create(**request).to_dict())
        with client.responses.stream(**request) as events:
            joined = "".join(getattr(event, "delta", "") for event in events)
            assert joined == TEXT or json.loads(joined) == {"text": TEXT}, joined
            return dict(events.get_final_response().to_dict(warnings=False))

    content = [
        {"type": "input_text", "text": PROMPT},
        {"type": "input_image", "image_url": PNG_URL},
        {"type": "input_file", "filename": "a.pdf", "file_data": PDF_URL},
    ]
    request: Json = {"model": "model", "store": store, "input": [{"role": "user", "content": content}]}
    request |= {"reasoning": {"summary": "auto"}, "tools": [{"type": "function", "name": "send", "parameters": SCHEMA}]}
    said = turn()
    assert json.loads(said["output"][1]["arguments"]) == {"text": TEXT}, said
    result = {"type": "function_call_output", "call_id": "call_1", "output": "sent"}
    if store:
        assert client.responses.retrieve(said["id"]).usage
        request |= {"previous_response_id": said["id"], "input": [result]}
    else:
        request["input"] += [*said["output"], result]
    assert turn()["output"][1]["content"][0]["text"] == TEXT


def messages(client: Anthropic, stream: bool) -> None:
    def turn() -> Json:
        if not stream:
            return dict(client.messages.create(**request).to_dict())
        with client.messages.stream(**request) as events:
            return dict(events.get_final_message().to_dict(warnings=False))

    content: list[Json] = [
        {"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": encoded(PNG)}},
        {"type": "document", "source": {"type": "base64", "media_type": "application/pdf", "data": encoded(PDF)}},
        {"type": "text", "text": PROMPT, "cache_control": {"type": "ephemeral", "ttl": "1h"}},
    ]
    request: Json = {"model": "model", "max_tokens": 2000, "messages": [{"role": "user", "content": content}]}
    request |= {"thinking": {"type": "adaptive"}, "tools": [{"name": "send", "input_schema": SCHEMA}]}
    said = turn()["content"]
    assert said[2]["input"] == {"text": TEXT}, said
    result = {"type": "tool_result", "tool_use_id": "call_1", "content": content[:1]}
    request["messages"] += [{"role": "assistant", "content": said}, {"role": "user", "content": [result]}]
    assert turn()["content"][0]["text"] == TEXT
    # The stand-in's own checks can fail.
    said[0]["thinking"] += "!"
    with rejected("invalid signature"):
        turn()
    content[0]["source"]["data"] = encoded(PNG[:-1])
    with rejected("damaged attachment"):
        turn()


def other_endpoints(client: OpenAI) -> None:
    image, audio = ("a.png", PNG), ("a.mp3", MP3)
    client.completions.create(model="model", prompt=PROMPT)
    client.responses.compact(model="model", input=PROMPT)
    client.embeddings.create(model="model", input=PROMPT * 3)
    client.images.generate(model="model", prompt=PROMPT)
    assert list(client.images.generate(model="model", prompt=PROMPT, stream=True))
    client.images.edit(model="model", prompt=PROMPT, image=image)
    client.images.create_variation(model="unit", image=image, n=2)
    assert client.audio.speech.create(model="unit", voice="alloy", input=PROMPT).content == MP3
    client.audio.transcriptions.create(model="unit", file=audio)
    client.audio.transcriptions.create(model="model", file=audio)
    assert list(client.audio.transcriptions.create(model="model", file=audio, stream=True))


def fees(gpt: OpenAI, claude: Anthropic) -> None:
    """Searches and a fixed region cost extra, and a stream with only an error costs nothing."""
    gpt.responses.create(model="model", input=PROMPT, tools=[{"type": "web_search"}])
    assert list(gpt.responses.create(model="model", input=PROMPT, tools=[{"type": "web_search"}], stream=True))
    request: Json = SHORT | {"max_tokens": 200, "tools": [{"type": "web_search_20250305", "name": "web_search"}]}
    assert claude.messages.create(**request, inference_geo="us").usage.inference_geo == "us"
    assert list(claude.messages.create(**request, inference_geo="us", stream=True))
    request["model"] = "model-overloaded"
    with rejected("Overloaded"):
        list(claude.messages.create(**request, stream=True))


def parallel(client: OpenAI) -> None:
    """The budget has room for one reservation at a time, and the client does not retry."""
    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(lambda _: client.chat.completions.create(**SHORT).usage, range(16)))


def jobs(gpt: OpenAI, claude: Anthropic) -> None:
    """Fetching a result again must not charge it again."""
    started = gpt.responses.create(model="model", input=PROMPT, background=True)
    assert [gpt.responses.retrieve(started.id).status for _ in range(3)] == ["queued", "completed", "completed"]
    request: Json = {"requests": [{"custom_id": name, "params": SHORT | {"max_tokens": 200}} for name in "abc"]}
    batch = claude.messages.batches.create(**request)
    for _ in range(2):
        assert len(list(claude.messages.batches.results(batch.id))) == 3


def overdraw(gateway: Gateway, gpt: OpenAI, claude: Anthropic) -> None:
    """A batch uses more than its allowance and the budget. After that only free calls pass."""
    batch = gpt.batches.create(input_file_id="x1", endpoint="/v1/responses", completion_window="24h")
    gpt.batches.retrieve(batch.id)
    assert gateway.report()["budgets"][1]["used"] > 1
    with rejected("too little left"):
        gpt.chat.completions.create(**SHORT)
    gpt.batches.retrieve(batch.id)
    gpt.batches.cancel(batch.id)
    gpt.chat.completions.retrieve("chat_1")
    gpt.files.create(file=("a.pdf", PDF), purpose="user_data")
    gpt.uploads.parts.create("x1", data=PDF)
    gpt.conversations.create()
    gpt.vector_stores.create(name="a")
    gpt.moderations.create(model="unpriced", input=PROMPT)
    gpt.responses.input_tokens.count(model="model", input=PROMPT)
    claude.messages.count_tokens(**SHORT)
    claude.beta.files.upload(file=("a.png", PNG))


def compare(gateway: Gateway) -> None:
    report = gateway.report()
    rows = {row["id"]: row for row in report["rows"] if not row["refused"]}
    assert rows.keys() == BILLS.keys()
    for key, bill in BILLS.items():
        for it in (rows[key], json.loads(gateway.command("show", key, "--json"))):
            assert (it["tokens"], it["cost"], it["accuracy"]) == (bill.tokens, float(bill.money), "exact"), (bill, it)
        assert rows[key]["parts_uninspected"] >= bill.has_opaque_content, bill
    money = float(sum(bill.money for bill in BILLS.values()))
    assert math.isclose(report["budgets"][0]["used"] * BUDGET, money), report["budgets"]
    print(f"{len(rows)} requests: each charge equals the service's bill, and the budget has their sum of {money}\n")


def estimates(gateway: Gateway, client: OpenAI, page: Path) -> None:
    """A job that is never fetched, and a reply without usage, are marked in every form of the report."""
    client.responses.create(model="model", input=PROMPT, background=True, max_output_tokens=2000)
    client.audio.translations.create(model="unit", file=("a.mp3", MP3))
    report = gateway.report()
    lines = list(csv.DictReader(gateway.command("report", "--by", "id", "--csv").splitlines()))
    for rows in (report["rows"], lines):
        assert [row["accuracy"] for row in rows[-2:]] == ["at most", "about"]
        assert [int(row["bytes_uninspected"]) for row in rows[-2:]] == [0, len(MP3)]
        assert all(row["cost"] == row["cost_estimated"] for row in rows[-2:])
    shown = gateway.command("show", lines[-1]["id"])
    assert "estimated: about" in shown and f"parts 1, bytes {len(MP3)}" in shown, shown
    table = gateway.command("report", "--by", "purpose", "--page", str(page))
    for text in (table, page.read_text()):
        assert all(mark in text for mark in ("≈ 0.", f"≈ {report['total']['tokens']}", "uninspected")), text
    print(f"{table}page: {page}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("page", type=Path, help="where to write the report")
    args = parser.parse_args()
    # Deprecated endpoints are billed too.
    warnings.simplefilter("ignore", DeprecationWarning)
    with destination(Service) as port, running(args.program, policy(port)) as gateway:

        def options(path: str, purpose: str) -> Json:
            headers = {"x-outbound-purpose": purpose, "x-outbound-sender": "python"}
            url = f"http://127.0.0.1:{gateway.port}/{path}"
            return dict(base_url=url, api_key="test", max_retries=0, timeout=30, default_headers=headers)

        def gpt(purpose: str) -> OpenAI:
            return OpenAI(**options("openai/v1", purpose))

        def claude(purpose: str) -> Anthropic:
            return Anthropic(**options("anthropic", purpose))

        for stream in (False, True):
            chat(gpt("chat"), stream)
            responses(gpt("responses"), stream, store=False)
            responses(gpt("responses"), stream, store=True)
            messages(claude("messages"), stream)
        other_endpoints(gpt("other"))
        fees(gpt("fees"), claude("fees"))
        parallel(gpt("parallel"))
        jobs(gpt("jobs"), claude("jobs"))
        overdraw(gateway, gpt("overdraw"), claude("overdraw"))
        compare(gateway)
        estimates(gateway, gpt("estimates"), args.page.resolve())


if __name__ == "__main__":
    main()
