// Compares what a consumer has got through our relay with what the server itself still has.
const { readFileSync } = require('fs');
const read = (path) => readFileSync(path, 'utf8').split('\n').filter(Boolean).map((line) => JSON.parse(line));
const [relayed, served] = [read(process.argv[2]), read(process.argv[3])];
const name = ({ kind, did, time, rev, uri }) => [kind, did, time, rev, uri].join(' ');
const numbers = new Map();
let twice = 0;
for (const event of relayed) {
  const before = numbers.get(name(event));
  if (before !== undefined && before !== event.seq) twice++;
  numbers.set(name(event), event.seq);
}
const missing = served.filter((event) => !numbers.has(name(event)));
console.log(`the server has ${served.length} changes; through the relay have come ${numbers.size}`);
console.log(`missing: ${missing.length}, twice with another number: ${twice}`);
if (missing.length) console.log(missing.slice(0, 5));
process.exit(missing.length || twice || served.length < 50 ? 1 : 0);
