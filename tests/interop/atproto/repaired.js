// Changes repositories while the cluster cannot reach their server, and lets those events expire.
// Only getRepo can then bring the archive to the server's state.
const { execFileSync, spawnSync } = require('child_process');
const { setTimeout: sleep } = require('timers/promises');
const Database = require('better-sqlite3');

const [server, stormproof, cluster, folder] = process.argv.slice(2);
const collection = 'test.example.note';
const keys = ['kept', 'changed', 'deleted', 'added', 'later'];

async function call(method, options) {
  const reply = await fetch(`${server}/xrpc/com.atproto.${method}`, options);
  if (!reply.ok) throw new Error(`${method}: ${reply.status} ${await reply.text()}`);
  return reply.json();
}

function post(method, body, token) {
  const headers = { 'content-type': 'application/json', connection: 'close' };
  if (token) headers.authorization = `Bearer ${token}`;
  return call(method, { method: 'POST', headers, body: JSON.stringify(body) });
}

function put({ did, accessJwt }, rkey, text = rkey) {
  return post('repo.putRecord', { repo: did, collection, rkey, record: { $type: collection, text } }, accessJwt);
}

async function create(name) {
  const login = { handle: `${name}.test`, email: `${name}@example.com`, password: 'secret' };
  const account = await post('server.createAccount', login);
  for (const key of ['kept', 'changed', 'deleted']) await put(account, key);
  return account;
}

// The first record in which the archive differs from the server, if any.
async function difference(accounts) {
  for (const { did, handle } of accounts) {
    // The server may close an idle connection while a command blocks this process.
    const options = { headers: { connection: 'close' } };
    const { records } = await call(`repo.listRecords?repo=${did}&collection=${collection}`, options);
    if (records.length === 0) throw new Error(`the server has no records of ${handle}`);
    for (const key of keys) {
      const served = records.find(({ uri }) => uri.endsWith(`/${key}`))?.cid ?? null;
      const get = ['archive', 'get', did, `${collection}/${key}`, '--json', '--dir', `${folder}/data/archive-0/disk`];
      const { stdout, stderr } = spawnSync(stormproof, get, { encoding: 'utf8' });
      if (!stdout || JSON.parse(stdout).cid !== served) {
        return `${handle}/${key}: the server has ${served}, and the archive ${stdout}${stderr}`;
      }
    }
  }
}

async function waitUntilEqual(accounts) {
  const deadline = Date.now() + 180_000;
  for (;;) {
    const found = await difference(accounts);
    if (!found) return;
    if (Date.now() > deadline) throw new Error(found);
    await sleep(1000);
  }
}

// The server replies with OutdatedCursor in place of events that are older than a day.
function expireEvents() {
  const database = new Database(`${folder}/sequencer.sqlite`, { fileMustExist: true });
  database.prepare('UPDATE repo_seq SET sequencedAt = ?').run(new Date(0).toISOString());
  database.close();
}

async function main() {
  const writer = await create('gap-writer');
  const accounts = [writer, await create('gap-silent')];
  await waitUntilEqual(accounts);

  execFileSync(stormproof, ['cluster', 'kill', cluster, 'pds-0']);
  accounts.push(await create('gap-newcomer'));
  for (const account of accounts) {
    await put(account, 'added');
    await put(account, 'changed', 'second version');
    await post('repo.deleteRecord', { repo: account.did, collection, rkey: 'deleted' }, account.accessJwt);
  }
  expireEvents();
  // This breaks one account's chain. The stream says nothing about the other two.
  await put(writer, 'later');
  execFileSync(stormproof, ['cluster', 'up', cluster, 'pds-0']);
  await waitUntilEqual(accounts);

  const logs = ['cluster', 'logs', cluster, 'relay-0', '--grep', 'OutdatedCursor'];
  if (!execFileSync(stormproof, logs).includes('intake.events_lost')) throw new Error('the relay has seen no gap');
  console.log(`the archive equals the server for ${accounts.length} accounts whose events were lost`);
}

main();
