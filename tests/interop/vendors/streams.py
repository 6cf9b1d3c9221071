"""Turns a complete reply into the events of its vendor's stream."""

import json
from collections.abc import Iterator

from gateway import Json


def tokens(text: str) -> list[str]:
    return [text[at : at + 3] for at in range(0, len(text), 3)]


def chat(whole: Json, include_usage: bool) -> Iterator[Json | str]:
    def chunk(delta: Json, reason: str | None = None) -> Json:
        return head | {"choices": [{"index": 0, "delta": delta, "finish_reason": reason}], "usage": None}

    head, choice = whole | {"object": "chat.completion.chunk"}, whole["choices"][0]
    yield chunk({"role": "assistant"})
    yield from (chunk({"content": token}) for token in tokens(choice["message"].get("content", "")))
    for call in choice["message"].get("tool_calls", []):
        yield chunk({"tool_calls": [call | {"index": 0, "function": call["function"] | {"arguments": ""}}]})
        for token in tokens(call["function"]["arguments"]):
            yield chunk({"tool_calls": [{"index": 0, "function": {"arguments": token}}]})
    yield chunk({}, choice["finish_reason"])
    if include_usage:
        yield head | {"choices": []}
    yield "[DONE]"


def response(whole: Json) -> Iterator[Json]:
    yield {"type": "response.created", "response": whole | {"status": "in_progress", "output": [], "usage": None}}
    for index, item in enumerate(whole["output"]):
        place: Json = {"output_index": index, "item_id": item["id"]}
        added = {"type": "response.output_item.added", **place}
        if item["type"] == "function_call":
            yield added | {"item": item | {"arguments": ""}}
            for token in tokens(item["arguments"]):
                yield {"type": "response.function_call_arguments.delta", "delta": token, **place}
        elif item["type"] == "message":
            yield added | {"item": item | {"content": []}}
            part, inner = item["content"][0], place | {"content_index": 0}
            yield {"type": "response.content_part.added", "part": part | {"text": ""}, **inner}
            for token in tokens(part["text"]):
                yield {"type": "response.output_text.delta", "delta": token, "logprobs": [], **inner}
        else:
            yield added | {"item": item}
        yield {"type": "response.output_item.done", "item": item, **place}
    yield {"type": "response.completed", "response": whole}


def message(whole: Json) -> Iterator[Json]:
    yield {"type": "message_start", "message": whole | {"content": [], "usage": whole["usage"] | {"output_tokens": 1}}}
    for index, block in enumerate(whole["content"]):
        kind, start = block["type"], dict(block)
        deltas: list[Json] = []
        if kind == "tool_use":
            start["input"] = {}
            deltas = [{"type": "input_json_delta", "partial_json": it} for it in tokens(json.dumps(block["input"]))]
        if kind in ("text", "thinking"):
            start[kind] = ""
            deltas = [{"type": f"{kind}_delta", kind: token} for token in tokens(block[kind])]
        if kind == "thinking":
            start["signature"] = ""
            deltas.append({"type": "signature_delta", "signature": block["signature"]})
        yield {"type": "content_block_start", "index": index, "content_block": start}
        yield from ({"type": "content_block_delta", "index": index, "delta": delta} for delta in deltas)
        yield {"type": "content_block_stop", "index": index}
    usage = {"output_tokens": whole["usage"]["output_tokens"]}
    yield {"type": "message_delta", "delta": {"stop_reason": whole["stop_reason"]}, "usage": usage}
    yield {"type": "message_stop"}
