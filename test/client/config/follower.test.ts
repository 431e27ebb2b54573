// What `config` and `configs` have in common: errors, stalls and stopping. They follow a real node on a fake clock.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { ClusterError, limits, utf8 } from '../../../src/base/index.ts';
import { openConfig } from '../../../src/client/config/config.ts';
import { openConfigs } from '../../../src/client/config/configs.ts';
import { PathPrefix } from '../../../src/client/data/path-prefix.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';
import { until } from '../../support/until.ts';
import { collectWarnings } from '../warnings.ts';

const nodes = new TestNodes();
let client;
beforeAll(async () => {
  client = await nodes.client(await nodes.start('single', { dataDirectory: null }));
});
afterAll(() => nodes.end());

const calls = {
  config: {
    open: (deps, ...rest) => openConfig(deps, '/a.json', ...rest),
    read: (config) => config.value,
    readError: (config) => config.error,
  },
  configs: {
    open: (deps, ...rest) => openConfigs(deps, '/*.json', ...rest),
    read: (configs) => configs.get('a'),
    readError: (configs) => configs.errors.get('a') ?? null,
  },
};
const denied = new ClusterError('ERR_ACCESS_DENIED', 'the secret is revoked');
const stall = expect.objectContaining({ message: expect.stringContaining('has not finished') });
let rigCount = 0;

/** The document is a number `n`. Its schema rejects a negative one, and holds one of 100 or more until `release`. */
async function createRig(call) {
  const app = client.namespace(`/rig-${++rigCount}`);
  const clock = new FakeClock();
  const releaseByNumber = new Map();
  const schema = z
    .object({ n: z.number().nonnegative() })
    .refine(({ n }) => n < 100 || new Promise((resolve) => releaseByNumber.set(n, resolve)))
    .transform(({ n }) => n);
  const watchFailure = Promise.withResolvers();
  const rig = {
    errors: [],
    warnings: collectWarnings(),
    cacheText: null,
    reporter: null,
    store: (n) => app.set('/a.json', `{"n":${n}}`),
    entered: (n) => until(() => releaseByNumber.has(n)),
    release: (n) => releaseByNumber.get(n)(true),
    failWatch: async () => {
      watchFailure.reject(denied);
      await settled();
    },
    /** Lets the program react to each check for progress. */
    pass: async (ms) => {
      for (let left = ms; left >= 0; left -= 500) {
        await settled();
        await settled();
        clock.pass(500);
      }
    },
    open: async (options = {}) => {
      const onError = (error) => rig.errors.push(error);
      const handle = await call.open(deps, schema, { onError, ...options });
      onTestFinished(handle.close);
      return handle;
    },
  };
  async function* follow(glob, options) {
    const results = app.follow(glob, options);
    for (;;) {
      const { done, value } = await Promise.race([results.next(), watchFailure.promise]);
      if (done) return;
      yield value;
    }
  }
  const deps = {
    client: { follow, stat: app.stat, walk: app.walk },
    clock: { now: clock.now, after: clock.after, soon: setImmediate },
    prng: { below: () => 0 },
    prefix: new PathPrefix(),
    connections: {
      clusterId: 'cluster',
      isConnected: true,
      submit: (reporter) => Object.assign(rig, { reporter }),
      withdraw: () => {},
    },
    privateFiles: {
      read: async () => rig.cacheText,
      replace: async (_, cacheText) => Object.assign(rig, { cacheText }),
      toBase64: (bytes) => Buffer.from(bytes).toString('base64'),
      fromBase64: (text) => Buffer.from(text, 'base64'),
    },
  };
  await rig.store(1);
  return rig;
}

describe.each(Object.entries(calls))('%s', (_, call) => {
  const { read, readError } = call;

  test('reports the error that ends the updates once, and keeps the value', async () => {
    const rig = await createRig(call);
    const handle = await rig.open();
    await rig.failWatch();
    await expect(handle.changes().next()).rejects.toBe(denied);
    await expect(handle.waitForRevision(0).then(() => read(handle))).resolves.toBe(1);
    await expect.poll(() => rig.errors).toEqual([denied]);
    expect([handle.error, handle.status.isCurrent]).toEqual([denied, false]);
  });

  test('a schema that hangs does not hide the end of the updates', async () => {
    const rig = await createRig(call);
    const handle = await rig.open();
    await rig.store(100);
    await rig.entered(100);
    await rig.failWatch();
    await rig.pass(limits.configValidationStallMs);
    await expect.poll(() => rig.errors).toEqual([stall, denied]);
    await expect(handle.waitForRevision(1e9)).rejects.toBe(denied);
  });

  test('reports no error after close', async () => {
    const rig = await createRig(call);
    const handle = await rig.open();
    await rig.store(100);
    await rig.entered(100);
    await rig.failWatch();
    handle.close();
    rig.release(100);
    await rig.pass(limits.configValidationStallMs);
    expect([read(handle), handle.error, rig.errors]).toEqual([1, null, []]);
  });

  test('a value whose schema stalls is invalid until the schema finishes', async () => {
    const rig = await createRig(call);
    const handle = await rig.open({ cacheFile: 'cache' });
    await rig.store(100);
    await rig.entered(100);
    await rig.pass(limits.configValidationStallMs);
    await expect.poll(() => rig.errors).toEqual([stall]);
    expect([read(handle), readError(handle)]).toEqual([1, rig.errors[0]]);
    rig.release(100);
    await expect.poll(() => [read(handle), readError(handle)]).toEqual([100, null]);
    handle.close();
    await expect.poll(() => rig.cacheText).toContain(btoa('{"n":100}'));
  });

  test('a newer value replaces one whose schema stalls', async () => {
    const rig = await createRig(call);
    const handle = await rig.open();
    await rig.store(100);
    await rig.entered(100);
    await rig.store(2);
    await rig.pass(limits.configValidationStallMs);
    await expect.poll(() => read(handle)).toBe(2);
    rig.release(100);
    await rig.pass(0);
    expect([read(handle), readError(handle)]).toEqual([2, null]);
  });

  test('rejects an offer whose schema stalls', async () => {
    const rig = await createRig(call);
    await rig.open();
    const reports = [];
    const connection = { sendWithoutReply: (one) => reports.push(one), abandonRequest: () => {} };
    rig.reporter.createRequest(1, connection);
    const files = [{ path: '/a.json', body: utf8('{"n":100}') }];
    rig.reporter.onReply({ kind: 'configProbe', probeId: 7, files, isOffer: true, revision: 1 });
    await rig.entered(100);
    await rig.pass(limits.configValidationStallMs);
    await expect.poll(() => reports).toMatchObject([{ probeId: 7 }]);
    expect(reports[0].problem).toContain('has not finished after 10 s');
  });

  test('starts from the cache if the schema stalls on the stored value', async () => {
    const rig = await createRig(call);
    (await rig.open({ cacheFile: 'cache' })).close();
    await rig.store(100);
    let handle;
    void rig.open({ cacheFile: 'cache' }).then((opened) => (handle = opened));
    await rig.entered(100);
    await rig.pass(limits.configValidationStallMs);
    await until(() => handle);
    expect([read(handle), readError(handle)]).toEqual([1, stall]);
  });

  test('calls onError only after it has resolved, so the listener can use the result', async () => {
    const rig = await createRig(call);
    (await rig.open({ cacheFile: 'cache' })).close();
    await rig.store(-1);
    const seen = [];
    let handle = null;
    handle = await rig.open({
      cacheFile: 'cache',
      onError: () => seen.push(handle && read(handle)),
    });
    await expect.poll(() => seen).toEqual([1]);
  });

  test('warns of a cache that is as invalid as the stored value', async () => {
    const rig = await createRig(call);
    (await rig.open({ cacheFile: 'cache' })).close();
    rig.cacheText = rig.cacheText.replace(btoa('{"n":1}'), btoa('{"n":-2}'));
    await rig.store(-1);
    await rig.open({ cacheFile: 'cache' }).catch(() => {});
    expect(rig.warnings).toEqual([expect.stringContaining('Cannot use the cache file cache')]);
  });
});

test('config, which needs a value, warns and waits if the schema stalls at the start', async () => {
  const rig = await createRig(calls.config);
  await rig.store(100);
  const opening = rig.open();
  await rig.entered(100);
  await rig.pass(limits.configValidationStallMs);
  await expect.poll(() => rig.warnings).toEqual([expect.stringContaining('has not finished')]);
  rig.release(100);
  const config = await opening;
  expect([config.value, config.status.isCurrent, rig.errors]).toEqual([100, true, []]);
});
