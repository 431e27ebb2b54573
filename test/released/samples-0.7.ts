// The checks of the formats that 0.7.0 introduced, except those of `doozer run`.

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../src/client/connect/index.ts';
import { eventually } from '../support/until.ts';
import { parseLines, readChanges, setClock, survivesRestore } from './sample-support.ts';

export const checks = [];
const sample = (title, options, run) => checks.push({ title, since: '0.7.0', ...options, run });

const secret = 'released-operator';
const exceeded = { code: 'ERR_QUOTA_EXCEEDED' };

function openQuotas(sandbox) {
  // The node would drop its history a year after the sample was made.
  const { by } = parseLines(sandbox.read('expected-quotas-list.jsonl')).at(-1);
  sandbox.start(
    'current',
    'doozerd --config quotas.yaml',
    setClock(Date.parse(by.time) + 3_600_000),
  );
  return sandbox.client('127.0.0.1:15182', secret);
}

async function readJson(sandbox, port, words) {
  const uri = `doozer:?ca=127.0.0.1:${port}&sk=${secret}`;
  return parseLines(await sandbox.output(`doozer -a ${uri} --json ${words}`));
}

/** Compares the quotas and the limits of the accounts, and verifies that both are enforced. */
async function expectLimits(sandbox, client, port) {
  expect(await readJson(sandbox, port, 'quota')).toMatchObject(
    parseLines(sandbox.read('expected-quotas.jsonl')),
  );
  const limits = [];
  for (const [name, own] of sandbox.lines('quotas-secrets.txt').map((line) => line.split(' '))) {
    limits.push(...(await readJson(sandbox, port, `access limit ${name}`)));
    const account = await sandbox.client(`127.0.0.1:${port}`, own);
    await expect(account.grant(60_000)).rejects.toMatchObject(exceeded);
  }
  expect(limits).toMatchObject(parseLines(sandbox.read('expected-quotas-limits.jsonl')));
  const etcd = await sandbox.openEtcd(port, secret);
  for (const suffix of ['', '-2']) {
    for (const directory of ['/shop', '/lowered'])
      await expect(client.set(`${directory}${suffix}/new`, '')).rejects.toMatchObject(exceeded);
    await client.set(`/freed${suffix}/new`, '');
    const put = { key: btoa(`/small${suffix}/new`), value: btoa('x'.repeat(1000)) };
    await expect(etcd.call('kv/put', put)).rejects.toThrow('quota');
  }
}

sample(
  'a node has its quotas, the limits of its accounts, and the purpose of each change',
  { needs: ['quotas'] },
  async (sandbox) => {
    const client = await openQuotas(sandbox);
    await sandbox.expectFiles(client, 'quotas');
    const gaps = { allowsGaps: true, allowsBusyGaps: true };
    expect(await readChanges(client, '/noted**', gaps)).toMatchObject(
      parseLines(sandbox.read('expected-quotas-changes.jsonl')),
    );
    const query = { glob: '/busy', unit: 'oldest', after: 0, includesBodies: false, ...gaps };
    expect((await client.admin.history(query)).busy).toMatchObject(
      JSON.parse(sandbox.read('expected-quotas-busy.json')),
    );
    expect(await readJson(sandbox, 15182, 'undo /noted /noted-2')).toMatchObject(
      // The command of 0.6.0 recorded no purpose, so its changes count as a program's.
      parseLines(sandbox.read('expected-quotas-list.jsonl')).map((change) =>
        change.command === null ? { ...change, client: 'program' } : change,
      ),
    );
    await expectLimits(sandbox, client, 15182);
  },
);

sample(
  'a backup with quotas and limits is restored',
  { needs: ['store-quotas'], env: { DOOZER_RWSECRET: secret } },
  async (sandbox) => {
    const { client, port } = await sandbox.restore('quotas', 'store-quotas');
    await sandbox.expectFiles(client, 'quotas', survivesRestore);
    await expectLimits(sandbox, client, port);
  },
);

/** Rejects the port 0, which the cluster has stored since the caches were written. */
const schema = {
  '~standard': {
    jsonSchema: { input: () => ({}) },
    validate: (value) =>
      Number(value.db.port) > 0 ? { value } : { issues: [{ message: 'is 0' }] },
  },
};

async function expectCachedValues(sandbox, client) {
  const caches = parseLines(sandbox.read('expected-caches.jsonl'));
  expect(caches).toHaveLength(2);
  for (const { path, cacheFile, value } of caches) {
    const options = { cacheFile: sandbox.path(cacheFile), onError: () => {} };
    const config = await client.config(path, schema, options);
    expect([config.value, config.status.isCurrent]).toEqual([value, false]);
    config.close();
  }
}

sample(
  'a configuration starts from its cache without a node',
  { needs: [], isMain: true },
  async (sandbox) => {
    const client = await connect({ addresses: ['127.0.0.1:15182'], background: true });
    onTestFinished(() => client.close());
    await expectCachedValues(sandbox, client);
  },
);

sample(
  'a configuration starts from its cache if the stored value is invalid',
  { needs: ['quotas'] },
  async (sandbox) => expectCachedValues(sandbox, await openQuotas(sandbox)),
);

sample(
  'a quota that was written before finish-upgrade has no effect',
  { needs: ['upgraded'] },
  async (sandbox) => {
    const client = await sandbox.open('lone', 29149, 'upgraded');
    const { files } = await client.getJson('/ctl/quota/early/.quota');
    for (let i = 0; i <= files; i++) await client.set(`/early/new-${i}`, '');
    expect(await client.admin.quotas()).toEqual([]);
  },
);

const hasAuthorityExpired = Date.now() > Date.parse('2037-01-01');
const secure = { programs: hasAuthorityExpired ? ['faketime'] : [] };

/** Sets the clock of later processes back if necessary. `setClock` would not affect OpenSSL. */
function keepAuthorityValid(sandbox) {
  if (!hasAuthorityExpired) return;
  const LD_PRELOAD = execFileSync('faketime', ['now', 'printenv', 'LD_PRELOAD']).toString().trim();
  const FAKETIME = `-${Math.floor((Date.now() - Date.parse('2027-02-01')) / 1000)}`;
  sandbox.env = { LD_PRELOAD, FAKETIME, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
}

const readVariable = (sandbox, name) =>
  new RegExp(`^export ${name}='(.*)'$`, 'm').exec(sandbox.read('secure.env'))[1];

sample(
  'the nodes of doozer init admit the operator and an application, and continue their backup',
  { ...secure, needs: ['secure.doozer', 'store-secure'] },
  async (sandbox) => {
    keepAuthorityValid(sandbox);
    const nodes = [15183, 15184, 15185].map((port) => {
      const own = `--listen 127.0.0.1:${port} --web false --backup store-secure`;
      return sandbox.start('current', `doozerd --config secure.yaml ${own}`);
    });
    for (const node of nodes) await eventually(() => expect(node.output).toMatch(/"leader":"/));
    const operator = `doozer -a ${readVariable(sandbox, 'DOOZER_URI')}`;
    const shop = `doozer -a ${sandbox.read('secure-shop.uri').trim()}`;
    await eventually(() => sandbox.output(`${operator} put /new continued`));
    expect(await sandbox.output(`${operator} access ca`)).toBe(sandbox.read('secure-ca.pem'));
    expect(await sandbox.output(`${shop} cat /shop/a`)).toBe('of the shop');
    expect(await sandbox.run('current', `${shop} cat /private`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('permission denied'),
    });
    sandbox.env.DOOZER_BACKUP_SECRET = readVariable(sandbox, 'DOOZER_BACKUP_SECRET');
    await eventually(async () =>
      expect(await sandbox.output('doozer backup get store-secure /new')).toBe('continued'),
    );
  },
);

sample(
  'the backup of doozer init is restored with its configuration file',
  { ...secure, needs: ['store-secure'], isSlow: true },
  async (sandbox) => {
    keepAuthorityValid(sandbox);
    await sandbox.output('doozerd restore restored --config secure.yaml --from store-secure');
    sandbox.env.DOOZER_RWSECRET = /&sk=(\w+)/.exec(sandbox.read('secure.env'))[1];
    const client = await sandbox.open('secure', 15183, 'restored');
    expect((await client.get('/shop/a')).text()).toBe('of the shop');
    expect(await client.list('/ctl/access').toArray()).toEqual(['shop']);
  },
);

sample(
  'a spare that was killed while it rejoined finishes that under its new id',
  { needs: ['runs', 'rejoining'], isSlow: true },
  async (sandbox) => {
    await sandbox.open('runs', 15186, 'runs');
    const spare = await sandbox.open('runs', 15187, 'rejoining');
    await sandbox.expectFiles(spare, 'runs');
    expect((await spare.admin.home()).nodeId).toBe('JS4MHCG27TT5E2ZF');
    await eventually(() => {
      expect(existsSync(sandbox.path('rejoining/rejoin'))).toBe(false);
      expect(readdirSync(sandbox.path('rejoining/aside/1'))).toContain('redundant');
    });
  },
);

sample(
  'an empty node with --seed-count keeps its vote, and its candidate bootstraps',
  { needs: ['counted-15188', 'counted-15189'], isSlow: true },
  async (sandbox) => {
    const start = (port) => {
      const flags = sandbox.read(`counted-${port}.flags`).trim().replace(' -data ', ' --data-dir ');
      sandbox.start('current', `doozerd ${flags} -w false`);
      return sandbox.connect(`127.0.0.1:${port}`);
    };
    const voter = await start(15189);
    const vote = await eventually(async () => (await voter.admin.home()).seedReport.vote);
    const candidate = await start(15188);
    expect((await candidate.admin.home()).nodeId).toBe(vote);
    await eventually(() => candidate.set('/new', 'x'));
    expect((await voter.get('/new')).text()).toBe('x');
  },
);
