// The rows of calls that outlast an outage.
import assert from 'node:assert/strict';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { checkEffect, checkNotQuiet, checkRead, describeOutcome } from '../rules.ts';
import { hasFiles, type LibraryRow, settle, stored, type Tools, toldBy, writing } from './tools.ts';

type Steps = {
  /** Runs until it sees the change. */
  readonly run: (tools: Tools, outage) => Promise<unknown>;
  readonly change: (tools: Tools) => Promise<unknown>;
};

/** After the outage, the call sees a change or has failed. */
const resuming =
  ({ change, run }: Steps): LibraryRow =>
  async (tools, outage) => {
    await tools.client.nop();
    let running;
    await outage.around(() => {
      running = settle(run(tools, outage));
    });
    await change(tools);
    const outcome = await Promise.race([running, tools.sleep(10_000)]);
    if (outcome === undefined || (outcome.kind === 'value' && !outcome.value))
      return checkNotQuiet('quiet');
    checkNotQuiet(toldBy(outcome) === 'done' ? 'resumed' : 'failed');
  };

async function sees(iterable, isChange) {
  for await (const item of iterable) if (isChange(item)) return true;
  return false;
}

const setFile = ({ directory, observer }) => observer.set(directory, 'new');
const serviceOf = (directory) => directory.replaceAll('/', '');
const anything = {
  '~standard': { validate: (value) => ({ value }), jsonSchema: { input: () => ({}) } },
};
const instance = { address: '10.0.0.1:80' };

/** Starts with a registration or during the state. `act` changes it, and returns what to expect. */
const registered =
  (act): LibraryRow =>
  async ({ client, directory, observer, sleep }, outage) => {
    const service = serviceOf(directory);
    const registering = act && (await client.register(service, instance));
    await client.open();
    let expected = instance.address;
    const outcome = await outage.around(async () => {
      if (!act) return client.register(service, instance);
      expected = act(registering);
      return registering;
    });
    if (toldBy(outcome) !== 'done' || outcome.value.lost.aborted) return;
    await sleep(5000);
    const files = await observer.walk(`/service/${service}/*`).toArray();
    assert(files.length <= 1, 'the instance is registered twice');
    checkNotQuiet(files[0]?.text().includes(expected) ? 'resumed' : 'quiet');
  };

export const longLivedRows: Record<string, LibraryRow> = {
  'Namespace.watch': resuming({
    run: ({ client, directory }) => sees(client.watch(directory), () => true),
    change: setFile,
  }),
  'Namespace.watch (from)': resuming({
    run: ({ client, directory }) =>
      sees(client.watch(directory, { from: client.floor + 1 }), () => true),
    change: setFile,
  }),
  'Namespace.watchTransactions': resuming({
    run: ({ client, directory }) => sees(client.watchTransactions(directory), () => true),
    change: setFile,
  }),
  'Namespace.config Config.changes Config.close Config.dispose': resuming({
    run: async ({ client, directory }) => {
      const config = await client.config(directory, anything, { onError: () => {} });
      return sees(config.changes(), ({ a }) => a === 'new').finally(() => config[Symbol.dispose]());
    },
    change: ({ directory, observer }) => observer.set(`${directory}/a`, 'new'),
  }),
  'Namespace.config (stored)': async ({ client }, outage) => {
    const config = await client.config(stored.directory, anything, { onError: () => {} });
    const during = await outage.around(() => outage.entered.then(() => config.value));
    checkRead(outage.column, during.value.file && config.value.file ? 'found' : 'missing');
  },
  'Namespace.config (local)': async ({ client }, outage) => {
    const options = { local: true, timeoutMs: 5000, onError: () => {} };
    const outcome = await outage.around(() =>
      client.config(stored.directory, anything, options).then(({ value }) => value),
    );
    if (outcome.kind === 'value')
      checkRead(outage.column, outcome.value.file ? 'found' : 'missing');
  },
  'Config.waitForRevision': resuming({
    run: async ({ client, directory }) => {
      const config = await client.config(directory, anything, { onError: () => {} });
      const waitForChange = async () => {
        for (let at = client.floor; (await config.waitForRevision(at)).a !== 'new'; at++);
        return true;
      };
      return waitForChange().finally(config.close);
    },
    change: ({ directory, observer }) => observer.set(`${directory}/a`, 'new'),
  }),
  'Namespace.configs Configs.changes Configs.close Configs.dispose': resuming({
    run: async ({ client, directory }) => {
      const configs = await client.configs(`${directory}/*.json`, anything);
      return sees(configs.changes(), () => configs.has('a')).finally(configs[Symbol.dispose]);
    },
    change: ({ directory, observer }) => observer.set(`${directory}/a.json`, '{}'),
  }),
  'Namespace.configs (local)': async ({ client }, outage) => {
    const glob = stored.document.replace('one', '*');
    const outcome = await outage.around(() =>
      client.configs(glob, anything, { local: true, timeoutMs: 5000, onError: () => {} }),
    );
    if (outcome.kind === 'value')
      checkRead(outage.column, outcome.value.has('one') ? 'found' : 'missing');
  },
  'Configs.waitForRevision': resuming({
    run: async ({ client, directory }) => {
      using configs = await client.configs(`${directory}/*.json`, anything);
      for (let at = client.floor; !configs.has('a'); at++) await configs.waitForRevision(at);
      return true;
    },
    change: ({ directory, observer }) => observer.set(`${directory}/a.json`, '{}'),
  }),
  'Namespace.wait': resuming({
    run: ({ client, directory }) => client.wait(directory, client.floor + 1),
    change: setFile,
  }),
  'Namespace.follow': resuming({
    run: ({ client, directory }) => sees(client.follow(directory), (files) => files.size === 1),
    change: setFile,
  }),
  'Namespace.follow (stored)': async ({ client }, outage) => {
    await client.open();
    const seen = await outage.around(() => sees(client.follow(stored.file), ({ size }) => !size));
    assert(seen.kind !== 'value', 'a stored file was reported as deleted');
  },
  'Namespace.follow (lost write)': async ({ client, directory }, outage) => {
    await client.set(directory, 'late');
    const isDeleted = ({ size }) => size === 0;
    const seen = await outage.around(() => sees(client.follow(directory), isDeleted));
    const isStale = seen.kind === 'pending' && outage.column.retains !== 'all';
    checkNotQuiet(isStale ? 'quiet' : 'resumed');
  },
  'Namespace.observe': resuming({
    run: ({ client, directory }) => sees(client.observe(directory), (leader) => leader !== null),
    change: ({ directory, observer }) => observer.campaign(directory, 'new'),
  }),
  'Client.service Service.changes Service.close Service.dispose': resuming({
    run: async ({ client, directory }) => {
      const service = await client.service(serviceOf(directory));
      return sees(service.changes(), ({ length }) => length > 0).finally(service[Symbol.dispose]);
    },
    change: ({ directory, observer }) => observer.register(serviceOf(directory), instance),
  }),
  'Service.pick': async ({ client }, outage) => {
    const service = await client.service(stored.service);
    const picked = await outage.around(() => outage.entered.then(() => service.pick()));
    checkRead(outage.column, picked.value && service.pick() ? 'found' : 'missing');
  },
  'Client.register': registered(null),
  'Registration.report': registered((registration) => {
    registration.report('failing', 'reported');
    return 'reported';
  }),
  'Registration.move': registered((registration) => {
    registration.move('10.0.0.2:80');
    return '10.0.0.2:80';
  }),
  'Namespace.lead': async ({ client, directory, observer }, outage) => {
    await client.nop();
    let hasRun = false;
    let token = null;
    const task = async (signal, leadership) => {
      hasRun = true;
      token = leadership.token;
      await waitForAbort(signal);
      token = null;
    };
    const outcome = await outage.around(() => client.lead(directory, 'me', task));
    if (outcome.kind === 'error')
      return checkEffect(outage.column, toldBy(outcome), hasRun, describeOutcome(outcome));
    const isLeading = token !== null && token === (await observer.leader(directory))?.token;
    checkNotQuiet(isLeading ? 'resumed' : 'quiet');
  },
  'Namespace.share': async ({ client, directory, observer }, outage) => {
    await client.nop();
    let hasRun = false;
    let guard = null;
    const task = async (shard) => {
      hasRun = true;
      guard = shard.guard;
      await waitForAbort(shard.signal);
      guard = null;
    };
    const outcome = await outage.around(() => client.share(directory, 1, task));
    if (outcome.kind === 'error')
      return checkEffect(outage.column, toldBy(outcome), hasRun, describeOutcome(outcome));
    const isOwner = guard !== null && (await observer.transact({ compares: [guard] })).succeeded;
    checkNotQuiet(isOwner ? 'resumed' : 'quiet');
  },
  'Namespace.schedule': async ({ client, directory, sleep }, outage) => {
    await client.nop();
    const dues = [];
    const task = ({ due }) => void dues.push(due.getTime());
    const outcome = await outage.around(() => client.schedule(directory, '2000', task));
    if (outcome.kind === 'error')
      return checkEffect(outage.column, toldBy(outcome), dues.length > 0, describeOutcome(outcome));
    const before = dues.length;
    await sleep(5000);
    checkNotQuiet(dues.length > before ? 'resumed' : 'quiet');
  },
  'Namespace.once': async ({ client, directory }, outage) => {
    await client.nop();
    let hasRun = false;
    const work = () => {
      hasRun = true;
    };
    const outcome = await outage.around(() => client.once(directory, work));
    checkNotQuiet(outcome.kind === 'pending' ? 'quiet' : 'resumed');
    checkEffect(outage.column, toldBy(outcome), hasRun, describeOutcome(outcome));
  },
  'Queue.work': async ({ client, directory, observer, sleep }, outage) => {
    await client.nop();
    let hasRun = false;
    const task = () => {
      hasRun = true;
    };
    const outcome = await outage.around(() => client.queue(directory).work(task));
    if (outcome.kind === 'error')
      return checkEffect(outage.column, toldBy(outcome), hasRun, describeOutcome(outcome));
    await observer.queue(directory).add(1);
    await sleep(10_000);
    checkNotQuiet(hasRun ? 'resumed' : 'quiet');
  },
  'NamedShard.save': writing((_client, _path, shard) => shard.save('saved'), {
    prepare: (client, path) =>
      new Promise((resolve, reject) => {
        const task = (shard) => {
          resolve(shard);
          return waitForAbort(shard.signal);
        };
        client.share(path, 1, task, { onRetry: () => {} }).catch(reject);
      }),
    hasHappened: (observer, path) => hasFiles(observer, `${path}/checkpoints/0`),
  }),
  'Client.on Client.off': async ({ client, sleep }, outage) => {
    let last = 'connected';
    for (const name of ['connected', 'disconnected']) client.on(name, () => (last = name));
    await client.open();
    await outage.around(() => {});
    const isConnected = (await settle(client.open())).kind === 'value';
    await sleep(1);
    assert.equal(last, isConnected ? 'connected' : 'disconnected');
  },
};
