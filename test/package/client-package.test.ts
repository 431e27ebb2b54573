// @slow
// Tests the archive of `doozer-client`, installed into an empty project outside the checkout.
import { spawn } from 'node:child_process';
import { readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import * as library from '../../src/client/connect/index.ts';
import { top } from '../../tools/lib/files.mjs';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { readExamples } from './support/examples.ts';
import { Project } from './support/project.ts';

const success = { code: 0, out: '', err: '' };
const greeter = readExamples('README.md')[0].code.replace("'doozer'", "'doozer-client'");
const project = new Project();

beforeAll(() => project.installClient());
afterAll(() => project.remove());

it('installs as one package of under 3 MB, without scripts', async () => {
  const modules = `${project.folder}/node_modules`;
  const { packages } = JSON.parse(readFileSync(`${project.folder}/package-lock.json`, 'utf8'));
  expect(Object.keys(packages)).toEqual(['', 'node_modules/doozer-client']);
  expect(packages['node_modules/doozer-client']).not.toHaveProperty('hasInstallScript');
  const sizes = readdirSync(`${modules}/doozer-client`, { recursive: true }).map(
    (name) => statSync(`${modules}/doozer-client/${name}`).size,
  );
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(3e6);
});

it("has the library's exports and types, for import and require", async () => {
  const names = Object.keys(library).sort();
  project.write('names.mjs', "console.log(Object.keys(await import('doozer-client')).join())");
  expect((await project.run('names.mjs')).out).toBe(`${names}\n`);
  const required = createRequire(`${project.folder}/`)('doozer-client');
  expect(Object.keys(required).sort()).toEqual(names);
  const mistake = "import { connect } from 'doozer-client';\n// @ts-expect-error\nconnect(1);";
  project.write('greeter.mts', greeter);
  project.write('mistake.cts', mistake);
  expect(await project.compile(['greeter.mts', 'mistake.cts'], 'nodenext', 'node')).toEqual(
    success,
  );
});

it('has the stores, whose types and methods suit the middleware', async () => {
  const packages = ['express', 'express-rate-limit', 'express-session', 'fastify', '@fastify'];
  for (const name of [...packages, '@types/express', '@types/express-session'])
    symlinkSync(`${top}/node_modules/${name}`, `${project.folder}/node_modules/${name}`);
  const required = createRequire(`${project.folder}/`)('doozer-client/stores');
  expect(Object.keys(required).sort()).toEqual(['rateLimitStore', 'sessionStore']);
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const { address } = await nodes.start('stores', { dataDirectory: null });
  const [express, fastify] = readExamples('docs/guides/stores.md').map(({ code }) =>
    code
      .replaceAll("'doozer", "'doozer-client")
      .replace('connect()', `connect('${address}')`)
      .replace('process.env.SESSION_SECRET!', "'s'.repeat(32)"),
  );
  const request = `console.log((await fetch(url)).headers.get('x-ratelimit-remaining'));
    process.exit();`;
  project.write(
    'express.ts',
    `${express}
    const server = app.listen(0, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    const url = 'http://127.0.0.1:' + (server.address() as { port: number }).port;
    ${request}`,
  );
  project.write(
    'fastify.ts',
    `${fastify}
    const url = await app.get('/', () => '').listen({ host: '127.0.0.1', port: 0 });
    ${request}`,
  );
  expect(await project.compile(['express.ts', 'fastify.ts'], 'nodenext', 'node')).toEqual(success);
  for (const file of ['express.ts', 'fastify.ts'])
    expect(await project.run(file)).toEqual({ ...success, out: '99\n' });
});

it("runs the README's greeter", async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const { address } = await nodes.start('greeter', { dataDirectory: null });
  const uri = `doozer:?ca=${address}`;
  const client = await library.connect(uri);
  onTestFinished(() => client.close());
  await client.set('/config/greeter.yaml', 'greeting: hello');
  project.write('greeter.ts', greeter);
  const child = spawn(process.execPath, ['greeter.ts'], {
    cwd: project.folder,
    env: { DOOZER_URI: uri },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let out = '';
  child.stdout.on('data', (chunk) => {
    out += chunk;
  });
  await expect.poll(() => out).toBe(`waiting for the lock\nhello from process ${child.pid}\n`);
});

it('works with the clusters of doozer/node, in its types and at run time', async () => {
  symlinkSync(top, `${project.folder}/node_modules/doozer`);
  project.write(
    'application.ts',
    `import assert from 'node:assert/strict';
    import { startCluster } from 'doozer/node';
    import { type Client, ClusterError, connect } from 'doozer-client';

    await using cluster = await startCluster(1);
    const given: Client = await cluster.connect();
    await using own = await connect(cluster.uri);
    const { guard } = await own.lock('/lock', { lengthMs: 2000 });
    cluster.cutOff(own);
    await given.lock('/lock', { lengthMs: 60_000 });
    cluster.reconnect(own);
    for (const client of [own, given]) {
      const error = await client.set('/a', 'stale', { guard, timeoutMs: 60_000 }).catch((e) => e);
      assert(error instanceof ClusterError);
      assert.equal(error.code, 'ERR_LOCK_LOST');
    }`,
  );
  expect(await project.compile(['application.ts'], 'nodenext', 'node')).toEqual(success);
  expect(await project.run('application.ts')).toEqual(success);
});
