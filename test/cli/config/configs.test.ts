// The commands and the web view's client, with a program that calls `configs` on another node.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { put } from '../../../src/client/index.ts';
import { checkRemoval, checkWrite } from '../../../src/operations/config/write-check.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { eventually } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
const secrets = { rw: 'operator-secret-1', ro: '' };
const schema = z.object({ perSecond: z.number().positive('must be positive') });
let daemons;
let operator;

beforeAll(async () => {
  daemons = await nodes.voters(3, { secrets });
  operator = await nodes.clientWith({ addresses: [daemons[0].address], secret: secrets.rw });
});
afterAll(() => nodes.end());

async function run(line, input = '', secret = secrets.rw) {
  const terminal = new FakeTerminal(input, {
    DOOZER_URI: `doozer:?ca=${daemons[0].address}&sk=${secret}`,
  });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

async function follow(glob) {
  const options = { addresses: [daemons[1].address], onlyThese: true, secret: secrets.rw };
  const client = await nodes.clientWith({ ...options, client: 'shop' });
  onTestFinished(client.close);
  const tenants = await client.configs(glob, schema, { onError: () => {} });
  await client.nop();
  return tenants;
}

const rejection = { status: 1, errors: expect.stringContaining('perSecond: must be positive') };

test('each command offers a new or changed match, and an invalid neighbour stops none', async () => {
  await operator.set('/offer/bad.yaml', 'perSecond: -1');
  const tenants = await follow('/offer/*.yaml');
  expect(await run('config apply /offer/acme.yaml -', 'perSecond: -5')).toMatchObject(rejection);
  const applied = await run('config apply /offer/acme.yaml - --min-programs 1', 'perSecond: 5');
  expect(applied, applied.errors).toMatchObject({ status: 0 });
  expect(tenants.get('acme')).toEqual({ perSecond: 5 });

  expect(await run('config set /offer/acme.yaml perSecond 0')).toMatchObject(rejection);
  expect(await run('put /offer/acme.yaml', 'perSecond: 0')).toMatchObject(rejection);
  expect(await run('cp /offer/bad.yaml /offer/new.yaml')).toMatchObject(rejection);
  const both = JSON.stringify({ 'one.yaml': 'perSecond: 1', 'two.yaml': 'perSecond: 0' });
  expect(await run('import /offer - --format json', both)).toMatchObject({
    status: 1,
    errors: expect.stringContaining('/offer/two.yaml: perSecond: must be positive'),
  });
  expect(await operator.walk('/offer/*').toArray()).toHaveLength(2);

  expect(await run('config set /offer/acme.yaml perSecond 6')).toMatchObject({ status: 0 });
  expect(await run('config rollback /offer/acme.yaml')).toMatchObject({ status: 0 });
  expect(tenants.get('acme')).toEqual({ perSecond: 5 });
  expect(await run('put /offer/notes.txt', 'perSecond: 0')).toMatchObject({ status: 0 });
});

test('a path with the wrong ending needs --new', async () => {
  await follow('/ending/*.yaml');
  expect(await run('config apply /ending/acme.yml -', 'perSecond: 1')).toMatchObject({
    status: 1,
    errors: expect.stringContaining('/ending/acme.yaml'),
  });
});

test('the programs object to no deletion, however large', async () => {
  for (const start of [0, 100]) {
    const paths = Array.from({ length: 100 }, (_, i) => `/gone/${start + i}.yaml`);
    await operator.transact({ ifTrue: paths.map((path) => put(path, 'perSecond: 1')) });
  }
  const tenants = await follow('/gone/*.yaml');
  expect(await run('rm /gone/0.yaml')).toMatchObject({ status: 0 });
  const removed = await run('rm -r /gone --yes');
  expect(removed, removed.errors).toMatchObject({ status: 0 });
  await tenants.waitForRevision(await operator.revision());
  expect(tenants.size).toBe(0);
});

test('config status lists the rejected documents, for those who may read them', async () => {
  await operator.set('/status/good.yaml', 'perSecond: 1');
  await follow('/status/*.yaml');
  expect(await run('config status /status')).toMatchObject({
    status: 0,
    output: expect.stringMatching(/\n\/status\/\*\.yaml +shop .* current\n$/),
  });
  await operator.set('/status/bad.yaml', 'perSecond: 0');
  for (const path of ['/', '/status', '/status/*.yaml', '/status/bad.yaml'])
    expect(await run(`config status ${path}`)).toMatchObject({
      status: 1,
      output: expect.stringMatching(/\/status\/bad\.yaml +shop .*must be positive/),
    });
  expect(await run('config status /status/good.yaml')).toMatchObject({ status: 0 });
  expect(await run('config status /status/nope.yaml')).toMatchObject({
    status: 1,
    output: expect.stringMatching(/ has no such document\n$/),
    errors: 'doozer: /status/nope.yaml does not exist\n',
  });
  expect((await run('config status /status --min-programs 2')).errors).toContain(
    '1 program responded',
  );

  const secret = (await run('access add tenant --write /status/good.yaml')).output.trim();
  await eventually(async () => {
    const { output } = await run('config status /status', '', secret);
    expect(output).toContain('/status/*.yaml');
    expect(output).not.toMatch(/bad\.yaml|must be positive/);
  });
});

test("the web view's checks reject an invalid match, and allow a deletion", async () => {
  await operator.set('/page/a.yaml', 'perSecond: 1');
  await follow('/page/*.yaml');
  const files = [{ path: '/page/b.yaml', body: Buffer.from('perSecond: 0') }];
  expect(
    await Array.fromAsync(checkWrite(operator, files, ({ body }) => body, true)),
  ).toMatchObject([{ kind: 'rejected' }]);
  expect(await Array.fromAsync(checkRemoval(operator, ['/page'], ['/page/'], true))).toEqual([]);
});
