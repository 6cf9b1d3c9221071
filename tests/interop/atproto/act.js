// Accounts that write, change their names and are deleted. Prints how many events that must have made, at least.
const [url, accounts, records] = [process.argv[2], Number(process.argv[3]), Number(process.argv[4])];
const post = async (name, body, token) => { const r = await fetch(`${url}/xrpc/${name}`, { method: 'POST', headers: { 'content-type': 'application/json', ...(token ? { authorization: `Bearer ${token}` } : {}) }, body: JSON.stringify(body) });
  const text = await r.text(); if (!r.ok) throw new Error(`${name}: ${r.status} ${text}`); return text ? JSON.parse(text) : {}; };
(async () => { let commits = 0; const tag = Date.now().toString(36).slice(-5);
  for (let a = 0; a < accounts; a++) { const handle = `u${tag}${a}.test`;
    const s = await post('com.atproto.server.createAccount', { handle, email: `${handle}@example.com`, password: 'secret' });
    for (let n = 0; n < records; n++) { const r = await post('com.atproto.repo.createRecord', { repo: s.did, collection: 'app.bsky.feed.post', record: { $type: 'app.bsky.feed.post', text: `post ${n}`, createdAt: new Date().toISOString() } }, s.accessJwt); commits++;
      if (n % 5 === 4) { await post('com.atproto.repo.deleteRecord', { repo: s.did, collection: 'app.bsky.feed.post', rkey: r.uri.split('/').pop() }, s.accessJwt); commits++; } }
    if (a % 3 === 1) await post('com.atproto.identity.updateHandle', { handle: `n${tag}${a}.test` }, s.accessJwt);
    if (a % 3 === 2) await fetch(`${url}/xrpc/com.atproto.admin.deleteAccount`, { method: 'POST', headers: { 'content-type': 'application/json', authorization: 'Basic ' + Buffer.from('admin:admin').toString('base64') }, body: JSON.stringify({ did: s.did }) }).then(async r => { if (!r.ok) throw new Error(await r.text()); });
  } console.log(commits); })();
