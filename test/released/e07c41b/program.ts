// A program for the library of 0.7.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  type ChangePurpose,
  type ConfigStatus,
  type ConfigSurvey,
  type CountedInWindow,
  connect,
  type QuotaEntry,
  type Schema,
} from 'doozer';
import type { StartClusterOptions, StartNodeOptions } from 'doozer/node';

type Settings = { port: number };

const schema: Schema<Settings> = {
  '~standard': {
    validate: (input) => {
      const { port } = input as { port?: unknown };
      return typeof port === 'number'
        ? { value: { port } }
        : { issues: [{ message: 'expected a number', path: ['port'] }] };
    },
  },
};

await using client = await connect({
  addresses: [process.argv[2] ?? ''],
  openTimeoutMs: 300_000,
  requestTimeoutMs: 300_000,
});

const path = '/v7/shop.toml';
const directory = mkdtempSync(join(tmpdir(), 'doozer-program-'));
process.on('exit', () => rmSync(directory, { recursive: true }));
const cacheFile = join(directory, 'cache');
await client.set(path, 'port = 80 # http');
using config = await client.config(path, schema, { local: true, cacheFile });
assert.deepEqual(config.value, { port: 80 });
const revision = await client.set(path, 'port = 443');
assert.deepEqual(await config.waitForRevision(revision), { port: 443 });
const status: ConfigStatus = config.status;
assert.equal(status.revision, revision);

const files = [{ path, body: new TextEncoder().encode('port = "http"') }];
let survey: ConfigSurvey;
do survey = await client.admin.surveyConfig({ files, isOffer: true, revision: 0, waitMs: 1000 });
while ((survey.programs[0]?.verdict ?? 'silent') === 'silent');
assert.deepEqual(
  survey.programs.map(({ isDocument, verdict }) => [isDocument, verdict]),
  [[true, 'rejects']],
);
assert.equal(JSON.parse(readFileSync(cacheFile, 'utf8')).path, path);

await client.countInWindow('/v7/hits', 1, { ttl: '1h' });
const counted: CountedInWindow = await client.countInWindow('/v7/hits', 1, { ttlMs: 3_600_000 });
assert.equal(counted.value, 2);
assert.ok(counted.leftMs > 0 && counted.leftMs <= 3_600_000);

await client.setJson('/ctl/quota/v7/limited/.quota', { files: 1 });
await client.set('/v7/limited/a', 'x');
await assert.rejects(client.set('/v7/limited/b', 'x'), { code: 'ERR_QUOTA_EXCEEDED' });
const quotas: readonly QuotaEntry[] = await client.admin.quotas();
assert.deepEqual(
  quotas.map(({ path, files, filesMax, bytesMax }) => [path, files, filesMax, bytesMax]),
  [['/v7/limited', 1, 1, null]],
);

const before = await client.revision();
const purpose: Partial<ChangePurpose> = { action: 'deploy', message: 'the reason' };
assert.equal(client.admin.recordsPurposes(), true);
client.admin.beginChange({ purpose });
await client.set('/v7/noted', 'x');
const page = await client.admin.history({
  glob: '/v7/noted',
  unit: 'revision',
  after: before,
  includesBodies: false,
  allowsGaps: true,
  allowsBusyGaps: true,
});
assert.deepEqual(
  page.changes.map(({ source }) => source?.purpose),
  [{ client: 'program', undoes: '', isListImport: false, ...purpose }],
);
assert.deepEqual(page.busy?.gaps ?? [], []);

assert.deepEqual(await client.admin.disconnectAccount('nobody'), []);
const { anonymousAccess, recordedReplicas } = await client.admin.health();
assert.deepEqual([anonymousAccess, recordedReplicas], ['write', []]);
assert.equal((await client.admin.home()).seedReport?.vote, undefined);

export const nodeOptions: StartNodeOptions = {
  seedCount: 3,
  tlsAuthority: '',
  tlsLifetimeMs: 86_400_000,
  handOverSlot: true,
};
export const clusterOptions: StartClusterOptions = { tlsAuthority: '' };
