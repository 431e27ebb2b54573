import { fromEach, type Row, sh, unknownHistory } from '../row.ts';

const refusedNesting = { '0.4.0': { failed: 'rejected the second call as a deadlock' } };
const tenants = { '/tenants/a/x': '1', '/tenants/b/x': '2', '/other': '3' };

export const libraryRows: Row[] = [
  {
    name: 'library: write, read, transact and lock',
    since: '0.1.0',
    isMain: true,
    program: async (client, { put }) => {
      const revision = await client.set('/a', 'one', 0);
      const conflict = await client.set('/a', 'two', 0).catch(({ code }) => code);
      const lock = await client.lock('/lock');
      const { succeeded } = await client.transact({
        compares: [lock.guard],
        ifTrue: [put('/b', 'guarded')],
      });
      const second = await client.tryLock('/lock');
      await lock.release();
      const { body, kind, path } = await client.wait('/*', revision);
      return [conflict, succeeded, second, kind, path, [...body], await client.get('/missing')];
    },
  },
  {
    name: 'library: withLock from a timer, a listener and an un-awaited call under the same lock',
    since: '0.3.0',
    program: async (client) => {
      const calls = [];
      const append = (name) =>
        calls.push(client.withLock('/lock', () => client.set(`/done/${name}`, 'x')));
      const events = new EventTarget();
      events.addEventListener('change', () => append('listener'));
      await client.withLock('/lock', async () => {
        append('call');
        events.dispatchEvent(new Event('change'));
        await new Promise((resolve) => setTimeout(() => resolve(append('timer'))));
      });
      return (await Promise.all(calls)).length;
    },
    differs: refusedNesting,
  },
  {
    name: 'library: an un-awaited call outwaits a lock that is held for seconds',
    since: '0.3.0',
    isSlow: true,
    program: async (client) => {
      let next;
      await client.withLock('/lock', () => {
        next = client.withLock('/lock', () => 'acquired');
        return new Promise((resolve) => setTimeout(resolve, 3100));
      });
      return next;
    },
    warns: /not reentrant/,
    differs: refusedNesting,
  },
  {
    name: 'library: withLock that awaits the same lock',
    since: '0.3.0',
    notes: ['that awaits the same lock fails'],
    isSlow: true,
    program: (client) =>
      client
        .withLock('/lock', () => client.withLock('/lock', () => 'acquired', { timeoutMs: 30_000 }))
        .catch(({ code }) => code),
    differs: {
      '0.3.0': { in: ['output'], corrects: 'the call waited for itself, by default for ever' },
    },
  },
  {
    name: 'library: a task of lead throws its own error when it is stopped',
    since: '0.3.0',
    program: async (client) => {
      const stop = new AbortController();
      const task = async (signal) => {
        stop.abort();
        if (signal.aborted) throw new Error('stopped');
      };
      await client.lead('/election', 'me', task, { signal: stop.signal });
      return client.leader('/election');
    },
    warns: /DoozerWarning.*stopped/,
    differs: { '0.4.0': { failed: 'rejected with that error' } },
  },
  {
    name: 'library: a task of lead drains the client',
    since: '0.3.0',
    program: async (client) => {
      let hasTimedOut = false;
      process.on('warning', ({ message }) => {
        hasTimedOut ||= message.includes('still in progress');
      });
      await client.lead('/election', 'me', async () => {
        await client.set('/migrated', 'yes');
        await client.close({ drain: true, timeoutMs: 30_000 });
      });
      return { hasTimedOut };
    },
    warns: /DoozerWarning.*drained by a task/,
    differs: {
      '0.4.0': { in: ['output'], corrects: 'the drain waited for its caller until the timeout' },
    },
  },
  {
    name: 'library: a drain lets a task of lead save its work',
    since: '0.3.0',
    notes: ['stops the task of `lead`'],
    program: async (client) => {
      let leading;
      await new Promise((onElected) => {
        leading = client.lead('/election', 'me', async (signal) => {
          onElected();
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
          await client.set('/saved', 'yes').catch(() => {});
        });
      });
      await client.close({ drain: true, timeoutMs: 300_000 });
      await leading;
      return 'closed';
    },
    differs: {
      '0.3.0': { in: ['tree'], corrects: 'the client was closed before the task could finish' },
    },
  },
  {
    name: 'library: deleteTree of the root and of a namespace with a trailing slash',
    since: '0.3.0',
    given: tenants,
    program: async (client) => [
      await client.namespace('/tenants/a/').deleteTree('/'),
      await client.deleteTree('/'),
    ],
    warns: /doozer undo/,
    differs: { '0.4.0': { failed: 'refused both' } },
    refusesNodes: unknownHistory,
  },
  {
    name: 'library: serialise and copy a file',
    since: '0.1.0',
    notes: ['`console.log` of a file or event'],
    isSlow: true,
    given: { '/a': 'text' },
    program: async (client) => {
      const file = await client.get('/a');
      return [
        [...{ ...file }.body],
        [...structuredClone(file).body],
        file.body instanceof Uint8Array,
      ];
    },
  },
  {
    name: 'library: a number as the ttl of set',
    since: '0.2.0',
    isSlow: true,
    program: (client) => client.set('/a', 'x', { ttl: 30 }).catch(({ name }) => name),
  },
  {
    name: 'library: a transaction with a mistaken name for its conditions',
    since: '0.1.0',
    notes: ['a mistaken condition, credential or TLS option'],
    isSlow: true,
    given: { '/a': 'taken' },
    program: async (client, { put, when }) => {
      try {
        await client.transact({ compare: [when.absent('/a')], ifTrue: [put('/a', 'overwritten')] });
      } catch {}
      return 'done';
    },
    differs: fromEach(['0.1.0', '0.2.0'], {
      in: ['tree'],
      corrects: 'the write ran without its condition',
    }),
  },
  {
    name: 'library: list with a limit',
    since: '0.2.0',
    notes: ['validate and apply `limit` and `after`'],
    isSlow: true,
    given: tenants,
    program: (client) => client.list('/tenants', { limit: 1 }).toArray(),
    differs: { '0.2.0': { in: ['output'], corrects: 'the limit was ignored' } },
  },
  {
    name: 'library: set and delete with undefined as their options',
    since: '0.2.0',
    notes: ['accept `undefined` in place of the options'],
    isSlow: true,
    given: { '/old': 'x' },
    program: async (client) => {
      await client.set('/new', 'x', undefined);
      await client.delete('/old', undefined);
      return 'done';
    },
    differs: { '0.2.0': { failed: 'rejected what its types allowed' } },
  },
  {
    name: 'library: copy the log feed without decoding it',
    since: '0.2.0',
    notes: ['the [log feed](log-feed.md) contains'],
    isSlow: true,
    program: async (client) => {
      const { lineage } = await client.members();
      const { pieces } = await client.admin.state();
      let stateBytes = 0;
      for await (const piece of pieces) stateBytes += piece.length;
      const after = { epochId: lineage.epochId, index: 0, term: 0 };
      const { entries, outcome } = await client.admin.entries(after, { waitMs: 10_000 });
      return [stateBytes > 0, outcome, entries.length > 0];
    },
  },
  {
    name: 'library: a request after its embedded cluster has stopped',
    since: '0.2.0',
    notes: ['`cluster.stop()` closes the clients'],
    isSlow: true,
    sh: sh`node --input-type=module -e '
      import { startCluster } from "doozer/node";
      const cluster = await startCluster(1);
      const client = await cluster.connect();
      await cluster.stop();
      console.log(await client.get("/a", { timeoutMs: 500 }).catch(({ code }) => code));
      await client.close();'`,
    differs: {
      '0.2.0': { in: ['output'], conflicts: '0.3.0 closes the clients, so that a test can exit' },
    },
  },
  {
    name: 'library: an embedded node whose old secret is its read-only secret',
    since: '0.2.0',
    notes: ['`startNode` rejects an `oldSecret`'],
    isSlow: true,
    sh: sh`node --input-type=module -e '
      import { startNode } from "doozer/node";
      const secrets = { secret: "new-secret-for-this-test", oldSecret: "reader-secret-for-this-test", readOnlySecret: "reader-secret-for-this-test" };
      const node = await startNode({ listen: "127.0.0.1:" + process.env.PORT1, ...secrets }).catch(() => null);
      console.log(node === null ? "refused" : "started");
      await node?.stop();'`,
    differs: { '0.2.0': { in: ['output'], corrects: 'readers could write' } },
  },
];
