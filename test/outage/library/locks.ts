// The rows of locks, and of everything that cleans up after a block.
import assert from 'node:assert/strict';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { checkEffect, checkNotQuiet, checkOutcomeStands, describeOutcome } from '../rules.ts';
import { hasFiles, type LibraryRow, repeat, settle, toldBy } from './tools.ts';

/** A call that gets a free lock. One that fails must leave nothing in the queue. */
const acquiring =
  (acquire): LibraryRow =>
  async (tools, outage) => {
    const { client, directory, observer, sleep } = tools;
    await client.nop();
    const outcomes = await repeat(tools, outage, (i) => acquire(client, `${directory}/${i}`));
    for (const [i, outcome] of outcomes.entries()) {
      const isQueued = () => hasFiles(observer, `${directory}/${i}`);
      if (outcome.kind === 'value') {
        const isHeld = outcome.value?.isLost === false;
        assert(!isHeld || (await isQueued()), 'a lock that is gone is not reported as lost');
      } else if (await isQueued()) {
        // An entry whose response never arrived ends with its lease.
        await sleep(10_000);
        assert(!(await isQueued()), `an entry remains after ${describeOutcome(outcome)}`);
      }
    }
  };

/** A wait for a lock with a timeout, which must report a holder only if there is one. */
const timingOut =
  (acquire, isHeld: boolean): LibraryRow =>
  async (tools, outage) => {
    const { client, createClient, directory } = tools;
    const other = createClient();
    const pathOf = (i) => (isHeld ? directory : `${directory}/${i}`);
    if (isHeld) await acquire(other, directory, { lengthMs: 600_000 });
    await client.nop();
    const isDown = ['no majority', 'every node down', 'one node back', 'a silent network'].includes(
      outage.column.name,
    );
    const outcomes = await repeat(tools, outage, (i) =>
      acquire(client, pathOf(i), { timeoutMs: 1000 }),
    );
    const timeouts = outcomes.filter(({ error }) => error?.code === 'ERR_TIMEOUT');
    for (const { error } of timeouts) {
      assert(isHeld || !error.isHeld, 'a free lock was reported as held');
      assert.match(error.message, /; /, 'a timeout has no reason');
    }
    // With `failFast`, every attempt may fail before its timeout.
    const { error: first } = timeouts[0] ?? outcomes.find(({ error }) => error) ?? {};
    if (isDown) assert(first && !first.isHeld, 'an outage was reported as a holder, or not at all');
  };

/** `await using`, around a block that ends in the state, or just before it. */
const disposing = (name: string, acquire) =>
  Object.fromEntries(
    [
      { kind: 'value', value: 'done' },
      { kind: 'error', error: new Error('the block failed') },
    ].map((own) => [
      `${name}.asyncDispose (${own.kind})`,
      async ({ client, directory }, outage) => {
        const resource = await acquire(client, directory);
        const seen = await outage.around(async () => {
          try {
            if (own.kind === 'error') throw own.error;
            return own.value;
          } finally {
            await resource[Symbol.asyncDispose]();
          }
        });
        checkOutcomeStands(own, seen);
      },
    ]),
  );

/** A function under `withLock` that is running when the state begins. */
const workingUnderLock =
  (finish): LibraryRow =>
  async ({ client, directory, sleep }, outage) => {
    let hasRun = false;
    let own = { kind: 'pending' };
    const work = async (lock) => {
      hasRun = true;
      await outage.entered;
      own = await settle(finish(client, lock, sleep, directory));
      if (own.kind === 'error') throw own.error;
      return own.value;
    };
    await client.nop();
    const seen = await outage.around(() => client.withLock(`${directory}/lock`, work));
    checkEffect(outage.column, toldBy(seen), hasRun, describeOutcome(seen));
    const isLostMeanwhile = own.kind === 'value' && seen.error?.code === 'ERR_LOCK_LOST';
    if (hasRun && !isLostMeanwhile) checkOutcomeStands(own, seen);
  };

/** Holds a lock or lease through the state. It must then still exist, or have signalled its loss. */
const holding =
  (acquire): LibraryRow =>
  async ({ client, directory, observer }, outage) => {
    const held = await acquire(client, directory);
    await outage.around(() => {});
    if (!held.lost.aborted)
      return checkNotQuiet((await hasFiles(observer, directory)) ? 'resumed' : 'quiet');
    // A program throws this reason from the middle of its work.
    checkEffect(outage.column, held.lost.reason.effect, true, held.lost.reason.message);
  };

const grantWithFile = async (client, path) => {
  const lease = await client.grant(10_000);
  await client.set(path, '1', { lease });
  return lease;
};
const register = (client, path) =>
  client.register(path.replaceAll('/', ''), { address: '10.0.0.1:80' });

const waits = {
  'Namespace.lock': (client, path, options) => client.lock(path, options),
  'Namespace.writeLock': (client, path, options) => client.writeLock(path, options),
  'Namespace.semaphore': (client, path, options) => client.semaphore(path, 1, options),
  'Namespace.campaign': (client, path, options) => client.campaign(path, 'me', options),
};

export const lockRows: Record<string, LibraryRow> = {
  ...Object.fromEntries(
    Object.entries(waits).flatMap(([name, acquire]) => [
      [name, acquiring(acquire)],
      [`${name} (held, with a timeout)`, timingOut(acquire, true)],
      [`${name} (free, with a timeout)`, timingOut(acquire, false)],
      [`${name} (lost)`, holding(acquire)],
    ]),
  ),
  'Namespace.readLock': acquiring((client, path) => client.readLock(path)),
  'Namespace.tryLock': acquiring((client, path) => client.tryLock(path)),
  'Namespace.grant': holding(grantWithFile),
  'Namespace.resumeLock': async (tools, outage) => {
    const { lease, path, token } = await tools.createClient().lock(tools.directory, {
      lengthMs: 600_000,
    });
    await tools.client.open();
    const resume = () => tools.client.resumeLock({ lease: lease.id, path, token });
    for (const { value } of await repeat(tools, outage, resume))
      assert(value !== null || outage.column.retains !== 'all', 'a held lock was reported as lost');
  },

  'Namespace.withLock (waiting)': async ({ client, createClient, directory }, outage) => {
    const holder = await createClient().lock(directory, { lengthMs: 600_000 });
    let hasRun = false;
    await client.nop();
    const seen = await outage.around(async () => {
      const result = client.withLock(directory, () => (hasRun = true));
      void outage.entered.then(holder.release).catch(() => {});
      return result;
    });
    checkEffect(outage.column, toldBy(seen), hasRun, describeOutcome(seen));
    if (!hasRun && seen.error.code === 'ERR_LOCK_LOST') assert.equal(seen.error.effect, 'none');
  },
  'Namespace.withLock (returning)': workingUnderLock(async () => 'done'),
  'Namespace.withLock (writing)': workingUnderLock((client, _, __, directory) =>
    client.set(`${directory}/result`, '1'),
  ),
  'Namespace.withLock (stopping)': workingUnderLock(async (_, { lost }, sleep) => {
    await Promise.race([waitForAbort(lost), sleep(12_000)]);
    lost.throwIfAborted();
  }),

  ...disposing('Lock', waits['Namespace.lock']),
  ...disposing('Leadership', waits['Namespace.campaign']),
  ...disposing('Lease', grantWithFile),
  ...disposing('Registration', register),
  ...disposing('Client', async (client, path) => {
    await Promise.all([client.lock(path), register(client, path)]);
    return client;
  }),
  'Registration.close': async ({ client, directory, observer }, outage) => {
    const { close, service } = await register(client, directory);
    assert.equal(toldBy(await outage.around(close)), 'done');
    assert(!(await hasFiles(observer, `/service/${service}`)), 'the instance is still registered');
  },
  'Client.close Client.drain': async ({ client, directory, observer }, outage) => {
    await client.nop();
    let write;
    const closed = await outage.around(async () => {
      const pending = settle(client.set(directory, '1'));
      await client.close({ drain: true });
      write = await pending;
    });
    assert.equal(toldBy(closed), 'done');
    checkEffect(outage.column, toldBy(write), await hasFiles(observer, directory));
  },
};
