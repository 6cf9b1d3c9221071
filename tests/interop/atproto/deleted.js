// Writes records, deletes them, and replays the relay's stream from its beginning. Once a replay has a deletion, no later one may have
// the record.
const WebSocket = require('ws');
const [url, relay] = process.argv.slice(2);
const post = async (name, body, token) => {
  const headers = { 'content-type': 'application/json', ...(token ? { authorization: `Bearer ${token}` } : {}) };
  const answer = await fetch(`${url}/xrpc/${name}`, { method: 'POST', headers, body: JSON.stringify(body) });
  const text = await answer.text(); if (!answer.ok) throw new Error(`${name}: ${answer.status} ${text}`); return text ? JSON.parse(text) : {};
};
// Everything up to now, as it comes.
const replay = () => new Promise((resolve, reject) => {
  const socket = new WebSocket(`${relay}/xrpc/com.atproto.sync.subscribeRepos?cursor=0`); const messages = []; let quiet;
  const end = () => { socket.terminate(); resolve(Buffer.concat(messages)); };
  socket.on('message', (message) => { messages.push(message); clearTimeout(quiet); quiet = setTimeout(end, 150); });
  socket.on('error', reject);
});
(async () => {
  const tag = Date.now().toString(36).slice(-6); const handle = `d${tag}.test`;
  const { did, accessJwt } = await post('com.atproto.server.createAccount', { handle, email: `${handle}@example.com`, password: 'secret' });
  const collection = 'app.bsky.feed.post'; let seen = 0; let late = 0; let replays = 0; const rounds = 10;
  for (let n = 0; n < rounds; n++) {
    const text = `secret-${tag}-${n}-`; const record = { $type: collection, text, createdAt: new Date().toISOString() };
    const { uri } = await post('com.atproto.repo.createRecord', { repo: did, collection, record }, accessJwt);
    const rkey = uri.split('/').pop();
    while (!(await replay()).includes(text)) replays++;
    seen++;
    const { commit } = await post('com.atproto.repo.deleteRecord', { repo: did, collection, rkey }, accessJwt);
    let stream; do { stream = await replay(); replays++; } while (!stream.includes(commit.rev));
    for (let again = 0; again < 3; again++) if ((await replay()).includes(text)) late++;
  }
  console.log(`${seen} records were on the stream until they were deleted; ${late} of ${3 * rounds} replays after that had one (${replays} others)`);
  process.exit(late || seen < rounds ? 1 : 0);
})();
