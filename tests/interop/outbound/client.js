// Streams each conversation on the standard input with a client from npm, and prints the answer, or null if it broke off.
// Base addresses and keys come from the clients' own environment variables.
import Anthropic from "@anthropic-ai/sdk";
import OpenAI from "openai";
import { createInterface } from "node:readline";

const [openai, anthropic] = [new OpenAI(), new Anthropic()];
const ask = {
  openai: (request) => openai.chat.completions.stream({ ...request, stream_options: { include_usage: true } }).finalContent(),
  anthropic: (request) => anthropic.messages.stream(request).finalText(),
}[process.argv[2]];
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await ask(JSON.parse(line)).catch(() => null)));
}
