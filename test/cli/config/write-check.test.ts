// How the commands other than `doozer config` check a script's change with the running programs.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { ClusterError, limits } from '../../../src/base/index.ts';
import { memberIsAway, replicaIsAway } from '../../../src/protocol/native/index.ts';
import { until } from '../../support/until.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();

const shop = z.object({ port: z.number() });
const many = Object.fromEntries(Array.from({ length: 130 }, (_, i) => [`many/${i}`, 'x']));
let count = 0;

/** Stores the files below a new root, and starts a program. */
async function follow(files: Record<string, string>, name: string, schema = shop) {
  const root = `/root${count++}`;
  await fill(root, files);
  const config = await client().config(`${root}/${name}`, schema, { onError: () => {} });
  onTestFinished(config.close);
  await until(async () => (await run(`config status ${root} --json`)).output !== '');
  return root;
}

async function expectRejection(files, name: string, line: string, input = '') {
  const root = await follow(files, name);
  const command = line.replaceAll('ROOT', root);
  const { errors, status } = await run(command, input);
  expect([status, errors]).toEqual([1, expect.stringContaining('1 of 1 program rejects it')]);
  expect(await read(root)).toEqual(files);
  const [, option] = /anyway, add (.*)/.exec(errors);
  expect((await run(`${command} ${option}`, input)).status).toBe(0);
  expect(await read(root)).not.toEqual(files);
}

test.each([
  ['put ROOT/shop/port eighty'],
  ['import ROOT/shop', 'port: eighty'],
  ['cp ROOT/word ROOT/shop/port'],
  ['rm -f ROOT/shop/port'],
  ['rm -rf ROOT/shop'],
])('a followed directory rejects: %s', (line, input) =>
  expectRejection({ 'shop/port': '80', word: 'eighty' }, 'shop', line, input),
);

test.each([
  'rm -f ROOT/shop.yaml',
  'rm -r ROOT/other ROOT/shop.yaml',
  'rm -rf ROOT',
  'del --recursive ROOT --yes',
  'del --prefix ROOT/sh',
])('a followed document rejects: %s', (line) =>
  expectRejection({ 'shop.yaml': 'port: 80', other: '' }, 'shop.yaml', line),
);

test.each([
  ['shop.yaml', { 'shop.yaml': 'port: 80' }],
  ['shop', { 'shop/port': '80' }],
])('the deletion of a large tree is checked with the programs of %s @slow', (name, files) =>
  expectRejection({ ...many, ...files }, name, 'rm -rf ROOT'),
);

test('a large import is checked where it changes a followed directory @slow', () => {
  const input = { shop: { port: 'eighty' }, many: Object.keys(many) };
  return expectRejection({ 'shop/port': '80' }, 'shop', 'import ROOT', JSON.stringify(input));
});

test('a valid change, a neighbour and a missing document need no option', async () => {
  const root = await follow({ 'shop.yaml': 'port: 80', 'shop.yaml.old': '' }, 'shop.yaml');
  const quiet = { status: 0, errors: '' };
  expect(await run(`put ${root}/shop.yaml -`, 'port: 81')).toMatchObject(quiet);
  expect((await run(`del --prefix ${root}/shop.yaml.`)).status).toBe(0);
  await client().delete(`${root}/shop.yaml`);
  expect(await run(`rm -f ${root}/shop.yaml`)).toMatchObject(quiet);
});

function spyOnSurvey() {
  const survey = vi.spyOn(Object.getPrototypeOf(client().admin), 'surveyConfig');
  onTestFinished(() => survey.mockRestore());
  return survey;
}

test('the program of a directory has as much time as that of a document', async () => {
  const slow = shop.refine(({ port }) => port === 80 || sleep(500, port === 82));
  const root = await follow({ 'shop/port': '80' }, 'shop', slow);
  expect((await run(`put ${root}/shop/port 81`)).status).toBe(1);
  expect(await run(`put ${root}/shop/port 82`)).toMatchObject({ status: 0, errors: '' });
});

const silentProgram = { id: '1', name: 'shop', address: '10.0.0.7', verdict: 'silent' };
const uncheckedFor = (reason) => ({ programs: [], unchecked: [{ node: 'b:1', reason }] });

test.each([
  ['a silent program', { programs: [silentProgram], unchecked: [] }, /not checked by shop/],
  [
    'a silent node',
    uncheckedFor('it does not respond'),
    /not checked by any programs on the node b:1/,
  ],
  ['a timeout', new ClusterError('ERR_TIMEOUT', ''), /no running program has checked/],
  ['a member that is away', uncheckedFor(memberIsAway), /^$/],
  ['a replica that is away', uncheckedFor(replicaIsAway), /^$/],
])('a script writes despite %s, and is warned if that may matter', async (_, result, warning) => {
  spyOnSurvey().mockImplementation(() =>
    result instanceof Error ? Promise.reject(result) : Promise.resolve(result),
  );
  const root = `/root${count++}`;
  const { errors, status } = await run(`put ${root}/port 81`);
  expect([status, errors]).toEqual([0, expect.stringMatching(warning)]);
  expect(await read(root)).toEqual({ port: '81' });
});

test.each([
  ['with a TTL is not written again', { ttl: '1h' }, 1, {}],
  ['without a TTL is written again', {}, 0, { 'a.yaml': 'port: 81' }],
])('a document %s if it disappears during config apply', async (_, options, status, files) => {
  const root = `/root${count++}`;
  await client().set(`${root}/a.yaml`, 'port: 80', options);
  spyOnSurvey().mockImplementationOnce(async () => {
    await client().delete(`${root}/a.yaml`);
    return { programs: [], unchecked: [] };
  });
  expect(await run(`config apply ${root}/a.yaml`, 'port: 81')).toMatchObject({ status });
  expect(await read(root)).toEqual(files);
});

test('put advises --force for a single value that is too large to check', async () => {
  const config = await client().config('/etcd/shop', z.object({}), { onError: () => {} });
  onTestFinished(config.close);
  await until(async () => (await run('config status /etcd/shop --json')).output !== '');
  const { errors, status } = await run(
    'put /etcd/shop/big -',
    'x'.repeat(2 * limits.valueBytesMax),
  );
  expect([status, errors]).toEqual([1, expect.stringMatching(/cannot check.*\n.*add --force/)]);
});

test('a large change to a followed directory is refused', async () => {
  const root = await follow({ 'shop/port': '80' }, 'shop');
  const input = JSON.stringify({ many: Object.keys(many) });
  const { errors, status } = await run(`import ${root}/shop`, input);
  expect([status, errors]).toEqual([1, expect.stringContaining('add --allow unchecked')]);
});
