// Follows a stream with the protocol's own client, which checks signatures and proofs. Prints what it has seen, once for each record.
const { Firehose, MemoryRunner } = require('@atproto/sync'); const { IdResolver } = require('@atproto/identity');
const [service, plcUrl, idleSeconds] = process.argv.slice(2);
let idle;
const print = (line) => {
  console.log(line);
  clearTimeout(idle);
  if (idleSeconds) idle = setTimeout(() => process.exit(0), idleSeconds * 1000);
};
const firehose = new Firehose({
  service, idResolver: new IdResolver({ plcUrl }), runner: new MemoryRunner({ startCursor: 0 }), subscriptionReconnectDelay: 200, unauthenticatedHandles: true,
  handleEvent: (event) => print(JSON.stringify({ seq: event.seq, kind: event.event, did: event.did, time: event.time, rev: event.rev, uri: event.uri?.toString(), text: event.record?.text })),
  onError: (error) => console.error(`${error.name}: ${error.message} ${error.cause ?? error.err ?? ''}`),
});
process.on('SIGTERM', () => process.exit(0));
firehose.start();
