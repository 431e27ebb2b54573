// Runs the code of docs/guides/frameworks.md in the real frameworks, with the packed package: in development
// mode with three reloads, and as a production build. Needs the npm registry and a build.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'doozer';
import { startCluster } from 'doozer/node';
import { top } from '../lib/files.mjs';
import { createNpmEnv } from '../lib/npm-env.mjs';
import { pack } from '../lib/pack.mjs';

const next = {
  heading: 'Next.js',
  name: 'next',
  dev: 'next dev -H $HOST',
  build: 'next build',
  start: 'next start -H $HOST',
};
const recipes = [
  {
    heading: 'Fastify',
    name: 'fastify',
    dev: 'node --watch src/server.ts',
    build: 'tsc --noEmit --allowImportingTsExtensions',
    start: 'node src/server.ts',
  },
  {
    heading: 'NestJS',
    name: 'nest',
    type: 'commonjs',
    dev: 'nest start --watch',
    build: 'nest build',
    start: 'node dist/main.js',
  },
  next,
];
const compilerOptions = {
  strict: true,
  skipLibCheck: true,
  module: 'nodenext',
  target: 'es2025',
  types: ['node'],
  rootDir: 'src',
  outDir: 'dist',
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
};
const configPath = '/config/shop.yaml';
const timeoutMs = 300_000;

const project = mkdtempSync(join(tmpdir(), 'doozer-frameworks-'));
const env = {
  ...createNpmEnv(),
  PATH: `${join(project, 'node_modules', '.bin')}${delimiter}${process.env.PATH}`,
  HOST: '127.0.0.1',
  DO_NOT_TRACK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NO_COLOR: '1',
};
/** The processes of the current check, and their output. */
const children = new Set();
let output = '';

function start(command, cwd, variables) {
  const child = spawn('sh', ['-c', `exec ${command}`], {
    cwd,
    env: { ...env, ...variables },
    detached: true,
  });
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });
  children.add(child);
  return child.once('close', () => children.delete(child));
}

function killChildren() {
  for (const child of children) {
    try {
      process.kill(-child.pid, 'SIGKILL');
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
  }
}

async function eventually(verify) {
  for (const endMs = performance.now() + timeoutMs; ; await sleep(250)) {
    try {
      return await verify();
    } catch (error) {
      if (performance.now() > endMs || children.size === 0) throw error;
    }
  }
}

const waitForExit = (child) => eventually(() => assert.ok(!children.has(child), 'it must exit'));

async function run(command, cwd, variables) {
  const child = start(command, cwd, variables);
  await waitForExit(child);
  assert.equal(child.exitCode, 0, command);
}

/** Writes the code blocks of the page's introduction and of one section. Each starts with its file name. */
function writeRecipe({ heading, name, type = 'module' }) {
  const directory = join(project, name);
  const sections = readFileSync(join(top, 'docs/guides/frameworks.md'), 'utf8').split(/^## /m);
  const page = sections[0] + sections.find((section) => section.startsWith(`${heading}\n`));
  for (const [, file, code] of page.matchAll(/^```ts\n\/\/ (\S+)\n(.*?)^```$/gms)) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), code);
  }
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ type }));
  // Next.js writes its own.
  if (name !== next.name)
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  return directory;
}

async function listen(onConnection) {
  const server = createServer(onConnection).listen(0, env.HOST).unref();
  await once(server, 'listening');
  return server;
}

/** Starts a server, and returns it with a function that requests a path. */
async function serve(command, directory, { uri }, host = env.HOST) {
  const probe = await listen();
  const { port } = probe.address();
  await once(probe.close(), 'close');
  const child = start(command, directory, { PORT: port, DOOZER_URI: uri, HOST: host });
  const call = async (path, method = 'GET') => {
    const signal = AbortSignal.timeout(timeoutMs);
    const sent = request({ host, port, path, method, agent: false, signal }).end();
    const [response] = await once(sent, 'response');
    const body = await text(response);
    assert.ok(response.statusCode < 300, `${path}: status ${response.statusCode}`);
    return body;
  };
  return { call, child };
}

/** Verifies that exactly one client and one schema exist, and that the server uses a new greeting. */
async function expectUpdate({ call }, client, greeting) {
  const files = [{ path: configPath, body: Buffer.from(`greeting: ${greeting}`) }];
  await eventually(async () => {
    // The page comes first, so that Next.js gives the routes the client of another bundle.
    for (const path of ['/', '/ready']) await call(path);
    const { programs } = await client.admin.surveyConfig({
      files,
      isOffer: true,
      revision: 0,
      waitMs: 5000,
    });
    assert.deepEqual(
      programs.map(({ verdict }) => verdict),
      ['accepts'],
    );
    const connections = await client.admin.connections();
    assert.equal(connections.filter(({ program }) => program === 'shop').length, 1);
  });
  await client.set(configPath, files[0].body);
  await eventually(async () => assert.ok((await call('/')).includes(greeting)));
}

async function checkDevelopment(recipe, directory, cluster, client) {
  const server = await serve(recipe.dev, directory, cluster);
  await expectUpdate(server, client, 'welcome');
  const file = join(directory, 'src/schema.ts');
  // Every earlier schema rejects each of these greetings.
  for (const length of [30, 40, 50]) {
    writeFileSync(file, readFileSync(file, 'utf8').replace(/max\(\d+\)/, `max(${length})`));
    await expectUpdate(server, client, 'x'.repeat(length));
  }
  if (recipe === next) assert.equal(await server.call('/errors'), '[true,true]');
  process.kill(-server.child.pid, 'SIGINT');
  await waitForExit(server.child);
}

async function checkProduction(recipe, directory, cluster, client) {
  let connectionCount = 0;
  const absent = await listen((socket) => {
    connectionCount++;
    socket.destroy();
  });
  await run(recipe.build, directory, {
    DOOZER_URI: `doozer:?ca=${env.HOST}:${absent.address().port}`,
  });
  assert.equal(connectionCount, 0, 'the build must not connect');

  // Without a valid configuration, Next.js is not ready, and the others exit.
  await client.set(configPath, 'greeting: 1');
  let server = await serve(recipe.start, directory, cluster);
  if (recipe === next) {
    for (const path of ['/', '/ready'])
      await eventually(() => assert.rejects(server.call(path), /status 500/));
  } else {
    await waitForExit(server.child);
    assert.notEqual(server.child.exitCode, 0);
  }
  await client.set(configPath, 'greeting: hello');
  if (recipe !== next) server = await serve(recipe.start, directory, cluster);
  await expectUpdate(server, client, 'welcome');
  if (recipe === next) assert.equal(await server.call('/errors'), '[true,true]');
  await expectDrain(server, client);
  await client.delete('/visits');
  server = await serve(recipe.start, directory, cluster, '::1');
  await eventually(() => server.call('/ready'));
  await expectDrain(server, client);

  server = await serve(recipe.start, directory, cluster);
  await expectUpdate(server, client, 'goodbye');
  await cluster.stop();
  await eventually(async () => assert.match(await server.call('/ready'), /"isCurrent":false/));
  assert.match(await server.call('/'), /goodbye/);
  server.child.kill();
  await waitForExit(server.child);
}

/** Verifies that a request which waits for a lock at SIGTERM succeeds, and leaves no lock behind. */
async function expectDrain({ call, child }, client) {
  const countEntries = async () => (await client.walk('/lock/**').toArray()).length;
  const lock = await client.lock('/lock/visits');
  const response = call('/visits', 'POST').catch(String);
  await eventually(async () => assert.equal(await countEntries(), 2));
  child.kill();
  await eventually(() => assert.rejects(call('/ready')));
  await lock.release();
  assert.match(await response, /"value":1,/);
  await waitForExit(child);
  assert.equal(await countEntries(), 0);
}

async function checkSpans(_, directory, { uri }) {
  await run('tsc', directory);
  await run('node dist/main.js', directory, { DOOZER_URI: uri });
}

async function check(title, recipe, verify) {
  const cluster = await startCluster(1);
  const client = await connect(cluster.uri, { requestTimeoutMs: timeoutMs });
  output = '';
  try {
    await client.set(configPath, 'greeting: hello');
    await verify(recipe, writeRecipe(recipe), cluster, client);
    console.log(`ok: ${recipe.heading} ${title}`);
  } catch (error) {
    console.log(`FAILED: ${recipe.heading} ${title}\n${error.stack}\n${output.slice(-5000)}`);
    process.exitCode = 1;
  } finally {
    killChildren();
    await client.close();
    await cluster.stop();
  }
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
process.once('exit', () => {
  killChildren();
  rmSync(project, { recursive: true, force: true, maxRetries: 3 });
});
cpSync(join(top, 'test', 'package', 'frameworks'), project, { recursive: true });
await run(
  `npm install --prefer-offline --ignore-scripts --no-audit --no-fund "${pack(project)}"`,
  project,
).catch(() => assert.fail(output));
for (const recipe of recipes) {
  await check('in development, with three reloads', recipe, checkDevelopment);
  await check('as a production build', recipe, checkProduction);
}
await check('spans', { heading: 'OpenTelemetry', name: 'opentelemetry' }, checkSpans);
