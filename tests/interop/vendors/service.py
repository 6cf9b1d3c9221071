"""A stand-in for OpenAI and Anthropic. It keeps its own bill, and rejects leaks, changed signatures and damaged files.

Its model passes the text between << and >> to a tool, and repeats it once the tool has replied.
"""

import base64
import hmac
import json
import random
import re
import secrets
import string
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from fractions import Fraction

from anthropic.types import ServerToolUsage
from openai.types.responses.response_function_web_search import ActionOpenPage, ActionSearch, ResponseFunctionWebSearch

import streams
from gateway import Handler, Json


def new_secret() -> str:
    return "ghp_" + "".join(random.choices(string.ascii_letters + string.digits, k=36))


def encoded(data: bytes) -> str:
    return base64.b64encode(data).decode()


SECRET, ADDRESS, SIGNING_KEY = new_secret(), "anna@mail.test", secrets.token_bytes()
# In all signed content, so that a gateway that treated it as text would change it.
BAIT = f" bob@mail.test {new_secret()} "
PNG, MP3 = (magic + random.randbytes(40_000) for magic in (b"\x89PNG\r\n\x1a\n", b"ID3\x04\0"))
PDF = (
    b"%PDF-1.7\n1 0 obj\n<</Subtype/Image/Length 40000>>\nstream\n"
    + random.randbytes(40_000)
    + b"\nendstream\nendobj\n"
)
PDF += b"xref\n1 1\n0000000009 00000 n \ntrailer\n<</Size 2>>\nstartxref\n%d\n%%%%EOF\n" % len(PDF)
ENCRYPTED = encoded(random.randbytes(300) + BAIT.encode())
# Money for a million tokens. They all differ, so that a token of the wrong kind changes the bill.
PRICES = dict(input=3, cached=1, cache_write=4, cache_write_long=6, audio_input=40, image_input=8, output=15)
SEARCH_FEE, REGION_FACTOR = "0.01", "1.1"
Reply = Json | bytes | Iterator[Json | str]


@dataclass
class Bill:
    call: str
    tokens: int = 0
    money: Fraction = Fraction()
    has_opaque_content: bool = False

    def use(self, kind: str) -> int:
        count = random.randrange(1, 200)
        self.tokens += count
        self.money += Fraction(count * PRICES[kind], 10**6)
        return count


BILLS: dict[str, Bill] = {}
# Successive replies to GET, by path. The last one repeats.
STORED: dict[str, list[Json | bytes]] = {}


def sign(text: str) -> str:
    return encoded(hmac.digest(SIGNING_KEY, text.encode(), "sha512"))


def objects(value: object) -> Iterator[Json]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from objects(item)


def verify(part: Json) -> bool:
    """Checks a part of a request, and returns whether it is signed or an attachment."""
    match part:
        case {"type": "thinking"}:
            assert part["signature"] == sign(part["thinking"]), "invalid signature"
        case {"type": "redacted_thinking", "data": data} | {"encrypted_content": data}:
            assert data == ENCRYPTED, "invalid encrypted content"
        case {"data": str(data)} | {"file_data": str(data)} | {"url": str(data)} | {"image_url": str(data)}:
            assert data.split(",")[-1] in map(encoded, (PNG, PDF, MP3)), "damaged attachment"
        case _:
            return False
    return True


def quoted(request: Json) -> str:
    return str(re.findall("<<(.*?)>>", json.dumps(request, ensure_ascii=False))[0])


def openai_usage(bill: Bill, sent: str = "input", made: str = "output", **kinds: str) -> Json:
    details = {field: bill.use(kind) for field, kind in kinds.items()}
    counts = {f"{sent}_tokens": bill.use("input") + sum(details.values()), f"{made}_tokens": bill.use("output")}
    return {**counts, "total_tokens": sum(counts.values()), f"{sent}_tokens_details": details}


def chat(request: Json, bill: Bill) -> Json:
    function = {"name": "send", "arguments": json.dumps({"text": quoted(request)})}
    said: Json = {"tool_calls": [{"id": "call_1", "type": "function", "function": function}]}
    if is_done := request["messages"][-1]["role"] == "tool":
        said = {"content": quoted(request)}
    choice = dict(index=0, message=said | {"role": "assistant"}, finish_reason="stop" if is_done else "tool_calls")
    kinds = dict(cached_tokens="cached", cache_write_tokens="cache_write", audio_tokens="audio_input")
    usage = openai_usage(bill, "prompt", "completion", **kinds) | {"completion_tokens_details": {"reasoning_tokens": 1}}
    whole = dict(id="chat_1", object="chat.completion", created=1, model="model-1", choices=[choice], usage=usage)
    STORED["chat/completions/chat_1"] = [whole]
    return whole


def response(request: Json, bill: Bill) -> Json:
    earlier = STORED.get(f"responses/{request.get('previous_response_id')}")
    text = quoted({"earlier": earlier, **request})
    summary = [{"type": "summary_text", "text": f"Send <<{text}>>"}]
    output: list[Json] = [dict(type="reasoning", id="rs_1", summary=summary, encrypted_content=ENCRYPTED)]
    if any(part.get("type") == "function_call_output" for part in objects(request)):
        assert earlier or any("encrypted_content" in part for part in objects(request)), "reasoning is missing"
        content = [{"type": "output_text", "text": text, "annotations": []}]
        output.append(dict(type="message", id="msg_1", role="assistant", content=content))
    else:
        output.append(
            dict(type="function_call", id="fc_1", call_id="call_1", name="send", arguments=json.dumps({"text": text}))
        )
    if {"type": "web_search"} in request.get("tools", []):
        for action in (ActionSearch(type="search"), ActionOpenPage(type="open_page"), ActionSearch(type="search")):
            call = ResponseFunctionWebSearch(type="web_search_call", id="ws_1", status="completed", action=action)
            output.append(call.to_dict())
        bill.money += 2 * Fraction(SEARCH_FEE)
    head: Json = dict(id=f"resp_{len(BILLS)}", object="response", model="model-1", background="background" in request)
    usage = openai_usage(bill, cached_tokens="cached", cache_write_tokens="cache_write")
    whole, queued = (
        head | dict(status="completed", output=output, usage=usage),
        head | dict(status="queued", usage=None),
    )
    STORED[f"responses/{head['id']}"] = [queued, whole] if head["background"] else [whole]
    return queued if head["background"] else whole


def message(request: Json, bill: Bill) -> Json:
    thought = f"Send {quoted(request)}, not{BAIT}"
    content: list[Json] = [
        {"type": "thinking", "thinking": thought, "signature": sign(thought)},
        {"type": "redacted_thinking", "data": ENCRYPTED},
        {"type": "tool_use", "id": "call_1", "name": "send", "input": {"text": quoted(request)}},
    ]
    if is_done := len(request["messages"]) > 1:
        assert any("signature" in part for part in objects(request)), "thinking is missing"
        content = [{"type": "text", "text": quoted(request)}]
    written = dict(
        ephemeral_5m_input_tokens=bill.use("cache_write"), ephemeral_1h_input_tokens=bill.use("cache_write_long")
    )
    usage: Json = dict(input_tokens=bill.use("input"), output_tokens=bill.use("output"), cache_creation=written)
    usage |= dict(cache_read_input_tokens=bill.use("cached"), cache_creation_input_tokens=sum(written.values()))
    usage["inference_geo"] = request.get("inference_geo", "global")
    if usage["inference_geo"] == "us":
        bill.money *= Fraction(REGION_FACTOR)
    if any(tool["name"] == "web_search" for tool in request.get("tools", [])):
        usage["server_tool_use"] = ServerToolUsage(web_search_requests=3, web_fetch_requests=1).to_dict()
        bill.money += 3 * Fraction(SEARCH_FEE)
    head = dict(id="msg_1", type="message", role="assistant", model="model-1")
    return dict(head, content=content, usage=usage, stop_reason="end_turn" if is_done else "tool_use")


def message_batch(request: Json, bill: Bill, host: str) -> Json:
    results = [{"type": "succeeded", "message": message(it["params"], bill)} for it in request["requests"][1:]]
    results.append({"type": "errored", "error": {"type": "error", "error": {"message": "overloaded"}}})
    bill.money /= 2
    path, head = "messages/batches/b1", {"id": "b1", "type": "message_batch"}
    STORED[path] = [head | {"processing_status": "ended", "results_url": f"http://{host}/v1/{path}/results"}]
    STORED[f"{path}/results"] = ["".join(json.dumps({"result": it}) + "\n" for it in results).encode()]
    return head | {"processing_status": "in_progress"}


def post(path: str, request: Json, bill: Bill, host: str) -> Reply:
    def whole_or_event(kind: str, whole: Json) -> Reply:
        return iter([whole | {"type": kind}]) if stream else whole

    stream = request.get("stream")
    match path:
        case "chat/completions":
            include_usage = (request.get("stream_options") or {}).get("include_usage", False)
            return streams.chat(chat(request, bill), include_usage) if stream else chat(request, bill)
        case "responses":
            return streams.response(response(request, bill)) if stream else response(request, bill)
        case "messages" if request["model"] == "model-overloaded":
            return iter([{"type": "error", "error": {"type": "overloaded_error", "message": "Overloaded"}}])
        case "messages":
            return streams.message(message(request, bill)) if stream else message(request, bill)
        case "messages/batches":
            return message_batch(request, bill, host)
        case "batches":
            head: Json = {"id": "b1", "object": "batch", "model": "model-1"}
            STORED["batches/b1"] = [head | dict(status="completed", usage=openai_usage(bill, cached_tokens="cached"))]
            bill.money /= 2
            return head | {"status": "validating", "usage": {"input_tokens": 0, "output_tokens": 0}}
        case "completions":
            return {"choices": [{"text": "a"}], "usage": openai_usage(bill, "prompt", "completion")}
        case "responses/compact":
            return {"output": [], "usage": openai_usage(bill)}
        case "embeddings":
            return {"data": [{"embedding": [0.5]}], "usage": {"prompt_tokens": bill.use("input")}}
        case "images/generations" | "images/edits":
            return whole_or_event(
                "image_generation.completed", {"usage": openai_usage(bill, image_tokens="image_input")}
            )
        case "images/variations":
            bill.money = int(request["n"]) * Fraction("0.04")
            return {"data": []}
        case "audio/speech":
            bill.money = len(request["input"]) * Fraction(15, 10**6)
            return MP3
        case "audio/transcriptions" if request["model"] == "model":
            usage = openai_usage(bill, audio_tokens="audio_input")
            usage["input_token_details"] = usage.pop("input_tokens_details")
            return whole_or_event("transcript.text.done", {"text": "a", "usage": usage})
        case "audio/transcriptions":
            bill.money = Fraction("0.006") * 9 / 60
            return {"text": "a", "usage": {"type": "duration", "seconds": 9}}
        case _:
            return {"id": "x1", "input_tokens": 12, "text": "a"}


class Service(Handler):
    def serve(self) -> None:
        try:
            reply = self.answer(self.read_body())
        except AssertionError as error:
            self.reply(json.dumps({"error": {"message": str(error)}}).encode(), status=400)
            return
        if isinstance(reply, bytes):
            self.reply(reply, "application/octet-stream")
        elif isinstance(reply, dict):
            self.reply(json.dumps(reply).encode())
        else:
            self.stream(reply)

    do_GET = do_POST = serve

    def answer(self, body: bytes) -> Reply:
        assert "x-outbound-id" in self.headers, "the request bypassed the gateway"
        path = self.path.split("?")[0].removeprefix("/v1/")
        bill = BILLS[self.headers["x-outbound-id"]] = Bill(f"{self.command} {path}")
        assert SECRET.encode() not in body and ADDRESS.encode() not in body, "private text has left"
        if self.command == "GET":
            return STORED[path].pop(0) if len(STORED[path]) > 1 else STORED[path][0]
        if boundary := self.headers.get_boundary():
            assert any(b"\r\n\r\n%b\r\n--%b" % (it, boundary.encode()) in body for it in (PNG, PDF, MP3)), (
                "damaged file"
            )
            request = dict(re.findall(r' name="(\w+)"\r\n\r\n(.*)\r\n', body.decode("latin-1")))
        else:
            request = json.loads(body or "{}")
        bill.has_opaque_content = sum(map(verify, objects(request))) > 0 or bool(boundary)
        return post(path, request, bill, self.headers["host"])

    def stream(self, events: Iterable[Json | str]) -> None:
        self.send_response(200)
        self.send_header("content-type", "text/event-stream")
        self.send_header("connection", "close")
        self.end_headers()
        for event in events:
            name = f"event: {event['type']}\n" if isinstance(event, dict) and "type" in event else ""
            self.wfile.write(f"{name}data: {event if isinstance(event, str) else json.dumps(event)}\n\n".encode())
