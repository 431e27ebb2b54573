// @slow
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { parseLease, parseMetadata } from '../../../src/cli/doozer/undo/kubernetes/objects.ts';
import type { Client } from '../../../src/client/index.ts';
import { findOldestRevision } from '../../../src/operations/history/retained-history.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';
import { application, database, lease, leaseHolder, secret } from './kubernetes-fixtures.ts';

const nodes = new TestNodes();
const historyRevisions = 100;
const rootSecret = 'the-secret-of-the-operator';
let [address, backupUrl, root] = ['', '', ''];
let client: Client;
let clusterCount = 0;

beforeAll(async () => {
  backupUrl = nodes.data('store');
  mkdirSync(backupUrl);
  await doozer(['backup', 'init', backupUrl], new FakeTerminal());
  const program = join(import.meta.dirname, '../../../bin/doozerd.js');
  const keep = { everyMs: 1e9, dailyMs: 1e9 };
  ({ address } = await nodes.start('a', {
    minVoters: 1,
    historyRevisions,
    eventSeconds: 0,
    secrets: { rw: rootSecret, ro: '' },
    backup: { url: backupUrl, keyFile: null, everyMs: 100, keep, program },
  }));
  client = await nodes.clientWith({ addresses: [address], secret: rootSecret });
});
afterAll(() => nodes.end());

const setLimit = (name: 'undoVerifyMs' | 'undoLeaseWaitMsMax', ms: number) =>
  vi.spyOn(limits, name, 'get').mockReturnValue(ms);
beforeEach(() => {
  root = `/etcd/cluster${++clusterCount}/registry`;
  setLimit('undoVerifyMs', 0);
});
afterEach(() => vi.restoreAllMocks());

const paths = {
  application: 'example.com/applications/owners-1/chain-0=',
  database: 'example.com/databases/owners-1/chain-0=',
  secret: 'secrets/owners-1/chain-0=',
};
const chain = {
  [paths.application]: application,
  [paths.database]: database,
  [paths.secret]: secret,
};
const encrypted = Buffer.from('k8s:enc:aescbc:v1:key1:ciphertext');

const replace = (body: Buffer, from: string, to: string): Buffer =>
  Buffer.from(body.toString('latin1').replace(from, to), 'latin1');
const restartedLease = replace(lease, 'vm_18740b75', 'vm_00000000');
const setLease = (body: Buffer) =>
  client.set(`${root}/leases/kube-system/kube-controller-manager=`, body);
const renew = () => setLease(lease);
const exists = async (name: string) => (await client.get(`${root}/${name}`)) !== null;

/** Writes the objects in order, deletes some of them, and returns the command that undoes that. */
async function createAndDelete(objects: Record<string, Buffer>, deleted = Object.keys(objects)) {
  for (const [name, body] of Object.entries(objects)) await client.set(`${root}/${name}`, body);
  const revision = await client.revision();
  for (const name of deleted) await client.delete(`${root}/${name}`);
  const directories = new Set(Object.keys(objects).map((name) => `${root}/${name.split('/')[0]}`));
  const selected = directories.size > 0 ? directories : [`${root}/example.com`, `${root}/secrets`];
  return `undo ${[...selected].join(' ')} --to doozer:${revision}`;
}

type Controllers = {
  /** Runs when the command starts to wait for the Lease. */
  readonly onLeaseWait?: () => Promise<unknown>;
  /** Runs when the verification starts to wait, which it does until this has finished. */
  readonly onVerify?: () => Promise<unknown>;
  readonly accessSecret?: string;
};

async function run(line: string, controllers: Controllers = {}) {
  const { accessSecret = rootSecret, onLeaseWait, onVerify } = controllers;
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=${accessSecret}` });
  const { printError } = terminal;
  Object.assign(terminal, {
    printError(message: string) {
      printError(message);
      if (message.includes('renews its Lease')) void onLeaseWait?.();
      if (!message.includes('to verify that') || !onVerify) return;
      setLimit('undoVerifyMs', 60_000);
      void onVerify().then(() => setLimit('undoVerifyMs', 0));
    },
  });
  const status = await doozer(line.split(' '), terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

it('decodes what the API server stores, and nothing else', () => {
  expect(parseLease(lease)).toEqual({ holder: leaseHolder, durationMs: 15_000 });
  expect(parseMetadata(secret)).toMatchObject({
    namespace: 'owners-1',
    isTerminating: false,
    owners: [{ kind: 'Database', name: 'chain-0', uid: parseMetadata(database)?.uid }],
  });
  const others = [secret.subarray(0, 100), database.subarray(0, 100), encrypted, Buffer.from('{}')];
  expect(others.flatMap((body) => [parseMetadata(body), parseLease(body)])).toEqual(
    Array(2 * others.length).fill(null),
  );
});

describe('the check before an undo of owners and their dependents', () => {
  it('refuses while the process that saw the deletion renews its Lease, and warns in a dry run', async () => {
    await setLease(restartedLease);
    const undo = await createAndDelete(chain, []);
    // A restart between the target and the deletion does not count.
    await renew();
    await createAndDelete({}, Object.keys(chain));
    const { errors, status } = await run(`${undo} --yes`, { onLeaseWait: renew });
    expect([status, await exists(paths.application)]).toEqual([2, false]);
    expect(errors).toMatch(/has not restarted.*2 Kubernetes objects.*kubeadm: mv.*systemctl stop/s);
    expect(errors).toContain(`again, with ${undo.slice(undo.indexOf('--to'))}.`);
    expect(await run(`${undo} --dry-run`, { onLeaseWait: renew })).toMatchObject({
      status: 0,
      errors: expect.stringContaining('warning: kube-controller-manager has not restarted'),
    });
  });

  it('refuses if a dependent was deleted after the restart', async () => {
    await setLease(restartedLease);
    const undo = await createAndDelete(chain, [paths.application, paths.database]);
    await renew();
    await client.delete(`${root}/${paths.secret}`);
    expect((await run(`${undo} --yes`, { onLeaseWait: renew })).status).toBe(2);
  });

  it.each([
    ['has restarted since', lease, () => setLease(restartedLease), undefined],
    ['has restarted since', lease, undefined, () => setLease(restartedLease)],
    ['is stopped', replace(lease, '\x10\x0f\x1a', '\x10\x01\x1a'), undefined, undefined],
    ['has not expired either', lease, async () => setLimit('undoLeaseWaitMsMax', 0), undefined],
    ['its Lease is encrypted', encrypted, undefined, undefined],
    ['it has no Lease', null, undefined, undefined],
  ])('writes and says "%s" (%#)', async (message, first, afterDeletion, onLeaseWait) => {
    if (first !== null) await setLease(first);
    const undo = await createAndDelete(chain);
    await afterDeletion?.();
    const { errors, status } = await run(`${undo} --yes`, onLeaseWait && { onLeaseWait });
    expect(errors).toContain(message);
    expect([status, errors.includes('verified: 3 Kubernetes objects')]).toEqual([0, true]);
  });

  it('warns if the user may not read the Lease', async () => {
    const { output } = await run(`access add team --write ${root}/example.com/**`);
    await renew();
    const undo = (await createAndDelete(chain)).replace(` ${root}/secrets`, '');
    const accessSecret = output.trim();
    const { errors, status } = await run(`${undo.replace('.com', '.com/**')} --yes`, {
      accessSecret,
    });
    expect(errors).toMatch(/cannot tell whether.*permission denied/);
    expect(status).toBe(0);
  });

  it('reads the earlier holder from the backup if the history is too short', async () => {
    await setLease(restartedLease);
    const beforeRestart = await createAndDelete(chain, []);
    await renew();
    const undo = await createAndDelete({}, Object.keys(chain));
    await Promise.all(Array.from({ length: 3 * historyRevisions }, () => client.set('/noise', '')));
    const last = await client.set('/last', '');
    await until(async () => (await findOldestRevision(client)) > last - 2 * historyRevisions);
    await until(async () => (await run(`backup get ${backupUrl} /last`)).status === 0);
    const { errors } = await run(`${undo} --yes`, { onLeaseWait: renew });
    expect(errors).toMatch(/from the backup: 3 to restore.*Error: .* has not restarted/s);
    expect((await run(`${beforeRestart} --dry-run`, { onLeaseWait: renew })).errors).toContain(
      'before or after the deletion',
    );
    await setLease(restartedLease);
    expect((await run(`${undo} --yes`)).errors).toContain('has restarted since');
  });
});

it('neither checks nor waits for objects without owners', async () => {
  await renew();
  const undo = await createAndDelete({ [paths.application]: application });
  const { errors, status } = await run(`${undo} --yes`);
  expect([status, /waiting|Kubernetes/.test(errors)]).toEqual([0, false]);
});

it('only verifies a dependent whose owner was not deleted', async () => {
  await renew();
  const { errors, status } = await run(`${await createAndDelete(chain, [paths.secret])} --yes`);
  expect([status, /Lease|warning/.test(errors)]).toEqual([0, false]);
  expect(errors).toContain('verified: 1 Kubernetes object');
});

const terminating = replace(
  application,
  '"name"',
  '"deletionTimestamp":"2026-12-01T10:00:00Z","name"',
);

it.each([
  ['select the owners too, such as Database chain-0', { [paths.secret]: secret }],
  [
    'will return before a newer owner',
    { [paths.database]: database, [paths.application]: application },
  ],
  ['had a deletionTimestamp', { [paths.application]: terminating }],
  ['cannot read the owners', { [paths.secret]: encrypted }],
])('warns: %s', async (message, objects) => {
  const { errors, status } = await run(`${await createAndDelete(objects)} --yes`);
  expect(errors).toContain(message);
  expect(status).toBe(0);
});

describe('the verification after an undo', () => {
  async function collect() {
    await client.delete(`${root}/${paths.secret}`);
    await client.set(`${root}/${paths.database}`, replace(database, '"uid":"5799', '"uid":"0000'));
  }

  it('names the objects that were deleted or replaced, and a repetition restores them', async () => {
    await renew();
    const undo = `${await createAndDelete(chain)} --yes`;
    const { errors, output, status } = await run(`${undo} --skip-controller-check`, {
      onVerify: collect,
    });
    expect(output.match(/(?<=^lost ).*=/gm)).toEqual([
      `${root}/${paths.database}`,
      `${root}/${paths.secret}`,
    ]);
    expect([status, errors.includes('2 of 3 Kubernetes objects are gone')]).toEqual([1, true]);
    expect((await run(undo, { onLeaseWait: renew })).status).toBe(2);
    await setLease(restartedLease);
    expect([(await run(undo)).status, await exists(paths.secret)]).toEqual([0, true]);
  });

  it('prints a command that restores what was lost after --change', async () => {
    await createAndDelete(chain, []);
    const deletion = await client.delete(`${root}/${paths.secret}`);
    const { errors, output } = await run(`undo / --change ${deletion} --yes --json`, {
      onVerify: () => client.delete(`${root}/${paths.secret}`),
    });
    expect(output).toContain(`{"path":"${root}/${paths.secret}","action":"lost"}`);
    await run(`${/Run: doozer (.*?--deleted)/.exec(errors)?.[1]} --yes`);
    expect(await exists(paths.secret)).toBe(true);
  });
});
