// A program for the library of 0.8.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import { type ConfigSurvey, connect, type Instance, type Schema } from 'doozer';

type Settings = { versions: Record<string, string> };

const schema: Schema<Settings> = {
  '~standard': {
    validate: (input) => {
      const { versions } = input as Partial<Settings>;
      if (versions === undefined) throw new Error('no versions');
      return { value: { versions } };
    },
  },
};

await using client = await connect({
  addresses: [process.argv[2] ?? ''],
  openTimeoutMs: 300_000,
  requestTimeoutMs: 300_000,
});

const path = '/v8/shop.yaml';
await client.set(path, 'versions: {"1.10": old}');
using config = await client.config(path, schema);
const changes = config.changes({ skipEqual: true });
assert.deepEqual((await changes.next()).value, { versions: { '1.10': 'old' } });
const next = changes.next();
await config.waitForRevision(await client.set(path, 'versions: {"1.10": old} # a comment'));
await client.set(path, 'versions: {"1.10": new}');
assert.deepEqual((await next).value, { versions: { '1.10': 'new' } });

const files = [{ path, body: new TextEncoder().encode('other: 1') }];
let survey: ConfigSurvey;
do survey = await client.admin.surveyConfig({ files, isOffer: true, revision: 0, waitMs: 1000 });
while ((survey.programs[0]?.verdict ?? 'silent') === 'silent');
assert.equal(survey.programs[0]?.verdict, 'rejects');
export const unread = survey.programs[0]?.unread?.map(({ setting, similar }) => similar ?? setting);

await using registration = await client.register('v8', {
  address: '127.0.0.1:8008',
  id: 'a',
  lengthMs: 300_000,
  portTaken: false,
});
registration.report('failing', 'its port is taken', { portTaken: true });
let instance: Pick<Instance, 'machine' | 'portTaken' | 'state'> | null;
do instance = (await client.getJson('/service/v8/a')) as typeof instance;
while (instance?.state !== 'failing');
assert.equal(instance.portTaken, true);
