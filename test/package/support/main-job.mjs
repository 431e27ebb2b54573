// A smoke test of `doozerd`, `doozer` and the library together. Run `node main-job.mjs PORT` in a
// project that has doozer installed.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'doozer';

// Yarn's Plug'n'Play has no such directory, and puts the commands on the PATH of a script itself.
process.env.PATH = `node_modules/.bin:${process.env.PATH}`;

const address = `127.0.0.1:${process.argv[2]}`;
const args = ['-l', address, '-w', 'false', '--data-dir', 'none', '-log-level', 'error'];
const node = spawn('doozerd', args, { stdio: 'inherit' });
const ended = once(node, 'exit');
try {
  const client = await connect({ addresses: [address], openTimeoutMs: 30_000 });
  await client.set('/greeting', 'hello', { ifAbsent: true });
  const get = ['-a', `doozer:?ca=${address}`, 'get', '/greeting'];
  assert.equal(execFileSync('doozer', get, { encoding: 'utf8' }), 'hello');
  const anything = { '~standard': { validate: (value) => ({ value }) } };
  const documents = {
    '/shop.json': '{"port": 80}',
    '/billing.yaml': 'port: 80',
    '/mail.toml': 'port = 80',
  };
  for (const [path, text] of Object.entries(documents)) {
    await client.set(path, text);
    execFileSync('doozer', ['-a', address, 'config', 'set', path, 'port', '81'], { stdio: 'pipe' });
    assert.deepEqual((await client.config(path, anything)).value, { port: 81 });
  }
  await client.close();
} finally {
  node.kill();
}
assert.deepEqual(await ended, [0, null]);
