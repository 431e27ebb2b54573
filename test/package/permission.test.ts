// Runs the built library under Node's permission model.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { top } from '../../tools/lib/files.mjs';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';

const toUrl = (name: string) => pathToFileURL(join(top, 'dist', 'lib', name));

function createDirectory(): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'doozer-permission-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Runs a program that may read the package, and read and write `directory`. Returns its output. */
async function run(directory: string, flags: string[], body: string): Promise<string> {
  const program = join(directory, 'program.mjs');
  writeFileSync(
    program,
    `import { connect } from '${toUrl('doozer.js')}';
    import { startCluster, startNode } from '${toUrl('node.js')}';
    try { ${body} } catch (error) { console.log(error.message); }`,
  );
  const reads = [top, directory].map((path) => `--allow-fs-read=${path}`);
  const args = ['--permission', ...reads, `--allow-fs-write=${directory}`, ...flags, program];
  return (await promisify(execFile)(process.execPath, args, { cwd: directory })).stdout;
}

const nodeFlags = ['--allow-net', '--allow-worker'];

test('a configuration writes its cache file, and starts from it during an outage', async () => {
  const directory = createDirectory();
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const { address } = await nodes.start('cache', { dataDirectory: null });
  const follow = (before: string) => `
    await using client = await connect('${address}', { background: true });
    ${before}
    const schema = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
    const config = await client.config('/a.json', schema, { cacheFile: 'cache/a' });
    console.log(config.value.colour);`;
  const store = `await client.set('/a.json', '{"colour":"red"}', { timeoutMs: 60_000 });`;
  expect(await run(directory, ['--allow-net'], follow(store))).toBe('red\n');
  expect(readdirSync(join(directory, 'cache'))).toEqual(['a']);
  await nodes.end();
  expect(await run(directory, ['--allow-net'], follow(''))).toBe('red\n');
});

test('a cluster runs in memory', async () => {
  const body = `await using cluster = await startCluster(1);
    const client = await cluster.connect();
    await client.set('/a', 'stored');
    console.log((await client.get('/a')).text());`;
  expect(await run(createDirectory(), nodeFlags, body)).toBe('stored\n');
});

test('a node cannot read a file that the program may not', async () => {
  const file = join(createDirectory(), 'key.pem');
  writeFileSync(file, '');
  const body = `await startNode({ tls: { certFile: '${file}', keyFile: '${file}' } });`;
  expect(await run(createDirectory(), nodeFlags, body)).toContain('--allow-fs-read');
});

test.each([
  ['data', (path: string) => ({ data: path })],
  ['backup', (path: string) => ({ backup: { store: path } })],
])('startNode rejects "%s", and writes nothing', async (name, toOptions) => {
  const other = createDirectory();
  const body = `await (await startNode(${JSON.stringify(toOptions(other))})).stop();`;
  expect(await run(createDirectory(), nodeFlags, body)).toContain(
    `Cannot use the option "${name}" under Node's --permission`,
  );
  expect(readdirSync(other)).toEqual([]);
});

test('startCluster names the missing flags', async () => {
  expect(await run(createDirectory(), [], 'await startCluster(1);')).toContain(
    'add --allow-worker and --allow-net',
  );
});
