import { type Row, unknownHistory } from '../row.ts';

const refusedNesting = { '0.4.0': { failed: 'rejected the second call as a deadlock' } };
const tenants = { '/tenants/a/x': '1', '/tenants/b/x': '2', '/other': '3' };

export const libraryRows: Row[] = [
  {
    name: 'library: write, read, transact and lock',
    since: '0.1.0',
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
    isSlow: true,
    program: (client) =>
      client
        .withLock('/lock', () => client.withLock('/lock', () => 'acquired', { timeoutMs: 5000 }))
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
        await client.close({ drain: true, timeoutMs: 3000 });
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
    program: async (client) => {
      let leading;
      await new Promise((onElected) => {
        leading = client.lead('/election', 'me', async (signal) => {
          onElected();
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
          await client.set('/saved', 'yes').catch(() => {});
        });
      });
      await client.close({ drain: true, timeoutMs: 45_000 });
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
];
