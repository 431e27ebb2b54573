// @slow
// A replica sets its data aside and starts again within its process.
import { cpSync } from 'node:fs';
import { createServer } from 'node:net';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { listenOn } from '../../../src/io/system/index.ts';
import { ClientListener } from '../../../src/server/api/listeners/index.ts';
import type { DaemonOptions } from '../../../src/server/daemon/index.ts';
import { ReplicaInstance } from '../../../src/server/lifecycle/index.ts';
import { WaitLogger } from '../../../src/server/lifecycle/wait-logger.ts';
import { Replica } from '../../../src/server/node/index.ts';
import { findFreeAddress } from '../../support/free-addresses.ts';
import { pickColumns } from '../../support/scale.ts';
import { until } from '../../support/until.ts';
import { captureLog, runOfflineCommand, TestNodes, whileRunning } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => {
  vi.restoreAllMocks();
  return nodes.end();
});

async function startReplica(options: Partial<DaemonOptions>) {
  const log = captureLog();
  const replica = await nodes.start('r', { ...options, ...log.options, isReplica: true });
  const countStarts = () => log.text().split('"listening"').length - 1;
  const untilReloaded = () =>
    whileRunning(
      replica,
      until(() => countStarts() === 2, 'the replica listens again'),
    );
  return { replica, countStarts, untilReloaded };
}

/** Returns a function that tells the next replica that its state has diverged. */
function prepareDivergence(): () => void {
  const onDiverged = vi.spyOn(Replica.prototype, 'onDiverged');
  return () => onDiverged.mock.calls[0]?.[0]();
}

function beforeNextInstance(step: () => Promise<void>): void {
  const { start } = ReplicaInstance;
  vi.spyOn(ReplicaInstance, 'start').mockImplementationOnce((deps) =>
    step().then(() => start(deps)),
  );
}

describe.each(
  pickColumns(
    [
      ['with a data directory', {}],
      ['in memory', { dataDirectory: null }],
    ],
    0,
  ),
)('a replica %s', (_, storage) => {
  test('reloads from a member if its configured source is gone', async () => {
    const member = await nodes.start('0');
    const source = await nodes.start('s', { attach: [member.address], isReplica: true });
    const diverge = prepareDivergence();
    const { untilReloaded } = await startReplica({ ...storage, attach: [source.address] });
    await source.stop();
    diverge();
    await untilReloaded();
  });

  test('does not reload from the epoch that it has left', async () => {
    const [oldAddress, newAddress] = [await findFreeAddress(), await findFreeAddress()];
    const old = await nodes.start('old', { listen: oldAddress });
    const { replica, countStarts, untilReloaded } = await startReplica({
      ...storage,
      attach: [oldAddress, newAddress],
    });
    await old.stop();
    cpSync(nodes.data('old'), nodes.data('new'), { recursive: true });
    await runOfflineCommand('new-epoch', '--yes', nodes.data('new'));
    const successor = nodes.start('new', { listen: newAddress });
    beforeNextInstance(async () => {
      await (await successor).stop();
      await nodes.start('old', { listen: oldAddress });
    });
    const waits = vi.spyOn(WaitLogger.prototype, 'report');
    await until(() => countStarts() > 1 || waits.mock.calls.join().includes('still in epoch 1'));
    expect(countStarts()).toBe(1);

    await nodes.start('new', { listen: newAddress });
    await untilReloaded();
    const reader = await nodes.clientWith({ addresses: [replica.address], onlyThese: true });
    expect((await reader.admin.members()).lineage).toMatchObject({ epoch: 2 });
  });
});

test('an instance that ends while it opens its port frees the port for the next one', async () => {
  const member = await nodes.start('0');
  const diverge = prepareDivergence();
  const { start } = ClientListener.prototype;
  vi.spyOn(ClientListener.prototype, 'start').mockImplementationOnce(function (
    this: ClientListener,
  ) {
    diverge();
    return start.call(this);
  });
  const { untilReloaded } = await startReplica({ attach: [member.address] });
  await untilReloaded();
});

test('a replica whose port is taken during a reload ends with that reason', async () => {
  const member = await nodes.start('0');
  const diverge = prepareDivergence();
  const { replica } = await startReplica({ attach: [member.address] });
  const other = createServer();
  onTestFinished(() => void other.close());
  beforeNextInstance(() => listenOn(other, replica.address));
  diverge();
  await expect(replica.stopped).rejects.toMatchObject({ code: 'ERR_ADDRESS_IN_USE' });
});
