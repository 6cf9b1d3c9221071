// Plays OpenAI and Anthropic on a port: repeats the last message, three letters to a token. Prints each request that arrives.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

function* openai(model, tokens, input, options) {
  const chunk = (choices, usage) => `data: ${JSON.stringify({ id: "1", object: "chat.completion.chunk", created: 1, model, choices, usage })}`;
  for (const content of tokens) yield chunk([{ index: 0, delta: { role: "assistant", content } }]);
  yield chunk([{ index: 0, delta: {}, finish_reason: "stop" }]);
  if (options?.include_usage) yield chunk([], { prompt_tokens: input, completion_tokens: tokens.length, total_tokens: input + tokens.length });
  yield "data: [DONE]";
}

function* anthropic(model, tokens, input) {
  const event = (type, fields) => `event: ${type}\ndata: ${JSON.stringify({ type, ...fields })}`;
  const usage = { input_tokens: input, output_tokens: 1 };
  yield event("message_start", { message: { id: "1", type: "message", role: "assistant", model, content: [], usage } });
  yield event("content_block_start", { index: 0, content_block: { type: "text", text: "" } });
  for (const text of tokens) yield event("content_block_delta", { index: 0, delta: { type: "text_delta", text } });
  yield event("content_block_stop", { index: 0 });
  yield event("message_delta", { delta: { stop_reason: "end_turn" }, usage: { output_tokens: tokens.length } });
  yield event("message_stop");
}

createServer(async (request, response) => {
  const body = await text(request).catch(() => null);
  if (body === null) return;
  const { model, messages, stream_options } = JSON.parse(body);
  const [tokens, input] = [messages.at(-1).content.match(/.{1,3}/gs), body.length >> 2];
  console.log(JSON.stringify({ id: request.headers["x-outbound-id"], body, tokens: input + tokens.length }));
  await sleep(20);
  response.writeHead(200, { "content-type": "text/event-stream" });
  for (const event of (request.url.endsWith("/messages") ? anthropic : openai)(model, tokens, input, stream_options)) {
    response.write(`${event}\n\n`);
    await sleep(3);
  }
  response.end();
}).listen(process.argv[2], "127.0.0.1");
