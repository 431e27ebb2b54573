// At each limit, the writer accepts the data and every reader of it works. One step beyond, the writer
// refuses and names the limit. The commands run with a small heap.

import { afterEach, beforeEach, expect, test } from 'vitest';
import { z } from 'zod';
import { limits } from '../../src/base/index.ts';
import { put } from '../../src/client/connect/index.ts';
import { readLatestChanges } from '../../src/operations/history/pages.ts';
import { limitRows } from '../../tools/bench/limit-rows.mjs';
import { startProgram } from '../cli/program.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { eventually } from '../support/until.ts';
import { fetchReport } from '../web/page-client.ts';

const nodes = new TestNodes();
const timeout = 900_000;
let node;
let client;
beforeEach(async () => {
  node = await nodes.start('a', {
    minVoters: 1,
    eventSeconds: 3600,
    web: '127.0.0.1:0',
    isWebAddressExplicit: true,
  });
  client = await nodes.client(node);
});
afterEach(() => nodes.end());

async function run(line: string | string[], input = '') {
  const env = { DOOZER_URI: node.address, NODE_OPTIONS: '--max-old-space-size=512' };
  const words = typeof line === 'string' ? line.split(' ') : line;
  const program = startProgram(['doozer', ...words], { env });
  program.input.on('error', () => {}).end(input);
  return { status: (await program.exit).code, ...program.said };
}

async function expectOutput(line: string | string[], input = ''): Promise<string> {
  const { errors, output, status } = await run(line, input);
  expect(status, `${line}: ${errors.slice(0, 500)}`).toBe(0);
  return output;
}

/** Accepts the limit with separators, or in KiB or MiB. */
function expectToName(message: string, max: number): void {
  const forms = [max, `${max / 1024} KiB`, `${max / 1024 ** 2} MiB`];
  expect(message.replaceAll(',', '')).toMatch(new RegExp(`\\b(${forms.join('|')})\\b`));
}

async function expectRefusal(max: number, line: string | string[], input = ''): Promise<void> {
  const { errors, status } = await run(line, input);
  expect(status).not.toBe(0);
  expectToName(errors, max);
}

const expectRejection = async (max: number, write: Promise<unknown>) =>
  expectToName(await write.then(() => 'accepted', String), max);

async function get(url: string, address = node.address): Promise<string> {
  const response = await fetch(`http://${address}${url}`);
  const text = await response.text();
  expect(response.status, text.slice(0, 500)).toBe(200);
  return text;
}

/** A node responds with 503 until it has parsed the services. */
const getCatalog = async (call: string) =>
  JSON.parse(await eventually(() => get(`/v1/catalog/${call}`)));

const getFromWeb = (url: string) => get(url, node.webAddress);
const countRows = async (name: string, subject = '') =>
  (await fetchReport(node.webAddress, { name, subject })).page.total;
const countLines = (text: string): number => text.trimEnd().split('\n').length;

/** For each row, the readers besides its commands, and the step beyond. */
const checksByRow = {
  async quotas(max) {
    expect(await client.admin.quotas()).toHaveLength(max);
    expect((await fetchReport(node.webAddress, { name: 'usage', subject: '/q' })).quotaCount).toBe(
      max,
    );
    await expectRefusal(max, 'quota /more --files 1');
  },
  async 'key-spaces'(max) {
    expect(countLines(await expectOutput('keys --status --json'))).toBe(max);
    await expectOutput('keys space0');
    await expectRefusal(max, 'keys more');
  },
  async leases(max) {
    // The lists also have the clients' sessions.
    expect(countLines(await expectOutput('lease list --json'))).toBeGreaterThanOrEqual(max);
    expect(await countRows('leases')).toBeGreaterThanOrEqual(max);
    await expectRejection(max, client.grant(3_600_000, { keep: false }));
  },
  async hosts(max) {
    expect(countLines(await expectOutput('route --json'))).toBe(max);
    expect(await countRows('routes')).toBe(max);
    await expectRefusal(max, 'route more.example web');
  },
  async instances(max) {
    // The page frees its copy of the services at once, whereas the catalog retains one for a while.
    expect(await countRows('service', 'web')).toBe(max);
    expect(await getCatalog('service/web')).toHaveLength(max);
    const service = await client.service('web');
    expect(service.endpoints).toHaveLength(max);
    // No writer can count the instances, so an alarm reports this limit.
    await expect.poll(async () => (await run('status --json')).output).toContain('instances-full');
  },
  async services(max) {
    // A node lists this many services only with a heap of about 4 GiB.
    expect(countLines(await expectOutput('services'))).toBeGreaterThanOrEqual(max);
  },
  async settings(max) {
    const config = await client.config('/config/shop', z.record(z.string(), z.number()));
    expect(Object.keys(config.value)).toHaveLength(max);
    await config.close();
    expect(countLines(await get('/v1/tree/config/shop?recursive'))).toBe(max);
    await expectRefusal(max, 'config set /config/shop more 1');
  },
};

test.each(limitRows)('the number of $name', { timeout }, async ({ commands, fill, max, name }) => {
  await fill(client, 0, max);
  for (const command of commands) {
    // At a limit, an alarm makes the cluster degraded.
    if (command === 'status') expect((await run(command)).status).toBeLessThan(2);
    else expect(await expectOutput(command)).not.toBe('');
  }
  await checksByRow[name](max);
});

async function expectReadable(path: string, body: string): Promise<void> {
  expect((await client.get(path)).text()).toBe(body);
  expect(await expectOutput(['cat', path])).toBe(body);
  expect(await get(`/v1/tree${path}`)).toBe(body);
  await getFromWeb(`/$file?path=${path}`);
  await readLatestChanges(client, path, {}, 1);
  for (const command of ['stat', 'ls', 'du', 'history', 'undo'])
    expect(await expectOutput([command, path])).not.toBe('');
  expect(await expectOutput(['history', '--at', `${await client.revision()}`, path])).toBe(body);
}

test('the size of a value', { timeout }, async () => {
  const max = limits.valueBytesMax;
  await expectOutput('put /d/a', 'x'.repeat(max));
  await expectReadable('/d/a', 'x'.repeat(max));
  await expectOutput('cp /d/a /d/b');
  await expectOutput('mv /d/b /d/c');
  await expectOutput('import /copy --format json', await expectOutput('export /d'));
  await expectOutput('rm -r --yes /d');
  await expectOutput('undo --last --yes');
  expect((await client.stat('/d/c')).size).toBe(max);
  await expectRefusal(max, 'put /d/a', 'x'.repeat(max + 1));
  await expectRejection(max, client.set('/d/a', 'x'.repeat(max + 1)));
  const response = await fetch(`http://${node.address}/v1/tree/d/a`, {
    method: 'PUT',
    body: 'x'.repeat(max + 1),
  });
  expectToName(await response.text(), max);
});

test('the length of a path', { timeout }, async () => {
  const max = limits.pathBytesMax;
  const path = '/d/'.padEnd(max, 'x');
  await expectOutput(['put', path, 'value']);
  await expectReadable(path, 'value');
  for (const line of ['tree /d', 'find /d', 'export /d'])
    expect(await expectOutput(line)).toContain('xxx');
  await expectOutput(['rm', path]);
  await expectOutput('undo --last --yes');
  expect(await client.stat(path)).not.toBeNull();
  await expectRefusal(max, ['put', `${path}x`, 'value']);
  await expectRejection(max, client.set(`${path}x`, 'value'));
});

test('the operations of a transaction', { timeout }, async () => {
  const max = limits.transactionOperationsMax;
  const write = async (length: number) =>
    client.transact({ ifTrue: Array.from({ length }, (_, n) => put(`/d/${n}`, 'value')) });
  await write(max);
  expect(countLines(await expectOutput('history /d'))).toBe(max);
  expect(await expectOutput('undo /d')).toContain(`${max} files`);
  await expectRejection(max, write(max + 1));
});

test('the files of a lease', { timeout }, async () => {
  const max = limits.leaseFilesMax;
  const lease = await client.grant(3_600_000);
  await Promise.all(Array.from({ length: max }, (_, n) => client.set(`/d/${n}`, '', { lease })));
  expect(await expectOutput(`lease show ${lease.id}`)).toContain(`/d/${max - 1}`);
  expect(await countRows('lease', `${lease.id}`)).toBe(max);
  await expectRejection(max, client.set('/d/more', '', { lease }));
  await expectOutput(`lease revoke ${lease.id}`);
  expect(await client.stat('/d')).toBeNull();
});

test('the message of a change', { timeout }, async () => {
  const max = limits.changeMessageBytesMax;
  const message = 'm '.repeat(max / 2 - 1).padEnd(max, 'm');
  await expectOutput(['put', '/a', 'value', '--message', message]);
  expect(JSON.parse(await expectOutput('undo /a --json')).message).toBe(message);
  await expectRefusal(max, ['put', '/a', 'value', '--message', `${message}m`]);
});

test("the size of a host's routes", { timeout }, async () => {
  const max = limits.routeFileBytesMax;
  const routes = Object.fromEntries(
    Array.from({ length: 4000 }, (_, n) => [`/p${1000 + n}/`, 'web']),
  );
  routes['/'.padEnd(max - JSON.stringify(routes).length - ',"/":"web"'.length, 'x').concat('/')] =
    'web';
  expect(JSON.stringify(routes)).toHaveLength(max);
  await client.set('/route/shop.example', JSON.stringify(routes));
  expect(countLines(await expectOutput('route --json'))).toBe(4001);
  expect(await countRows('routes')).toBe(4001);
  await expectRefusal(max, 'route shop.example/more web');
});

test('the depth of a document', { timeout }, async () => {
  const max = limits.documentDepthMax;
  const nest = (depth: number) => `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`;
  await expectOutput('config apply /config/shop.json', nest(max));
  expect(JSON.stringify((await client.config('/config/shop.json', z.unknown())).value)).toBe(
    nest(max),
  );
  expect(
    await expectOutput(['config', 'get', '/config/shop.json', `${'a.'.repeat(max - 1)}a`]),
  ).toBe('1\n');
  await expectRefusal(max, 'config apply /config/shop.json', nest(max + 1));
});
