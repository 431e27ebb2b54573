// What every environment must be able to do. `doozer` is the library as that environment loads it.
const assert = process.getBuiltinModule('node:assert');

module.exports = async function scenario({ ClusterError, connect, get, put }, uri) {
  const client = await connect(uri);
  try {
    const events = client.watch('/runtimes/*');
    for (const body of ['text', Buffer.from('text'), new Uint8Array([116, 101, 120, 116])]) {
      await client.set('/runtimes/a', body);
      assert.strictEqual((await events.next()).value.text(), 'text');
      const { results } = await client.transact({ ifTrue: [put('/copy', body), get('/copy')] });
      await client.set('/copy', results[1].body);
      assert.strictEqual((await client.get('/copy')).buffer().toString(), 'text');
    }
    await client.withLock('/lock', () => client.setJson('/json', { a: 1 }));
    const documents = { json: '{"port": 80}', yaml: 'port: 80', toml: 'port = 80' };
    const anything = { '~standard': { validate: (value) => ({ value }) } };
    for (const [ending, text] of Object.entries(documents)) {
      await client.set(`/shop.${ending}`, text);
      assert.strictEqual((await client.config(`/shop.${ending}`, anything)).value.port, 80);
    }
    await assert.rejects(client.set('/a b', ''), ClusterError);
    assert.strictEqual(ClusterError.name, 'ClusterError');
    await assert.rejects(client.wait('/never', 1, { timeoutMs: 20 }), { code: 'ERR_TIMEOUT' });
    const refused = connect({ addresses: ['127.0.0.1:1'], openTimeoutMs: 300 });
    await assert.rejects(refused, { code: 'ERR_UNREACHABLE' });
  } finally {
    await client.close({ drain: true });
  }
};
