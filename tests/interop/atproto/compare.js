// Compares what a follower has seen that ran all the time with what the killed ones have seen together.
const { readFileSync } = require('fs');
const read = (path) => readFileSync(path, 'utf8').split('\n').flatMap((line) => { try { return [JSON.parse(line)]; } catch { return []; } });
const [all, parts, commits] = [read(process.argv[2]), read(process.argv[3]), Number(process.argv[4])];
const numbers = (events) => new Set(events.map((event) => event.seq));
const [whole, pieces] = [numbers(all), numbers(parts)];
const made = all.filter((event) => event.kind === '#commit').length;
const wrong = [...all, ...parts].filter((event) => !['right', 'unsigned'].includes(event.verdict));
// When an account is deleted, the server forgets its events. Whoever comes later does not get them.
const last = new Map(all.map((event) => [event.did, event]));
const deleted = (event) => last.get(event.did).kind === '#account';
const missing = all.filter((event) => !pieces.has(event.seq) && !deleted(event));
const times = all.filter((event) => event.kind === '#commit').map((event) => event.took_us).sort((a, b) => a - b);
console.log(`${whole.size} events, ${made} commits, of which authors have made ${commits}`);
console.log(`verified within ${times[times.length >> 1] / 1000} ms (median), ${times[Math.floor(times.length * 0.99)] / 1000} ms (99 %)`);
console.log(`the killed followers have seen ${pieces.size} events, ${parts.length - pieces.size} of them again`);
console.log(`missing: ${missing.length}, not right: ${wrong.length}`);
process.exit(missing.length || wrong.length || made < commits ? 1 : 0);
