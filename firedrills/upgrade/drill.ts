import { join } from 'node:path';
import { newestVersion } from '../../src/core/tree/index.ts';
import type { Campaign } from '../support/campaign.ts';
import { runChecked } from '../support/checked-drill.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { freeAddresses, type Scratch, top } from '../support/processes.ts';
import { findProgram } from '../support/programs.ts';
import { installRelease, latestRelease, releasedLibrary } from '../support/released.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { EtcdLoad } from './etcd-load.ts';

export const drillPlan: DrillPlan = {
  needs: ['etcdctl'],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const released = installRelease(top, join(scratch.folder, 'released'));
  const etcdctl = findProgram('etcdctl', "Debian's etcd-client");
  const endpoints = await freeAddresses(3);
  await runChecked(scratch, reporter, argv, {
    name: 'upgrade',
    voters: 3,
    prepare: ({ releaseAt, argsAt }) => {
      for (const [nodeIndex, endpoint] of endpoints.entries()) {
        releaseAt.set(nodeIndex, released);
        argsAt.set(nodeIndex, ['--etcd', endpoint]);
      }
    },
    faults: async (campaign) => {
      const program = await startProgram(released, campaign.addresses);
      const etcd = await EtcdLoad.start(scratch, latestRelease.version, etcdctl, endpoints);
      await rollingUpgrade(campaign, released);
      await finish(campaign);
      reporter.result(await etcd.finish());
      const count = await program.stop();
      reporter.result(`${count} requests of the released library, none failed`);
      expectNoFailures(campaign);
    },
  });
}

/**
 * Upgrades one node at a time, the leader last, as docs/operations/upgrade.md describes. One node
 * is rolled back in between.
 */
async function rollingUpgrade(campaign: Campaign, released: string): Promise<void> {
  await restart(campaign, 1, null);
  await restart(campaign, 2, null);
  await restart(campaign, 1, released);
  await restart(campaign, 1, null);
  await restart(campaign, 0, null);
}

/**
 * Finishes the upgrade. Afterwards a rollback is impossible, and releases without the new behaviour
 * version are rejected.
 */
async function finish(campaign: Campaign): Promise<void> {
  const doozer = (...argv: string[]) => campaign.cluster.doozer(campaign.nodeIndexes, argv);
  await until('doozer status to report whether the upgrade must be finished', 10_000, async () => {
    const { stdout } = await doozer('-json', 'status');
    return JSON.parse(stdout).upgradeWaits === latestRelease.behaviourVersion < newestVersion
      ? true
      : null;
  });
  const { status, stderr } = await doozer('finish-upgrade');
  expect(status === 0, `doozer finish-upgrade succeeds (${stderr.trim()})`);
  campaign.recordFault('finish', 'the upgrade is finished');
}

/** Restarts a node on `release`, or on the current build if it is `null`. */
async function restart(
  campaign: Campaign,
  nodeIndex: number,
  release: string | null,
): Promise<void> {
  const { cluster } = campaign;
  const node = campaign.node(nodeIndex);
  node.signal('SIGTERM');
  await node.ended;
  if (release === null) cluster.releaseAt.delete(nodeIndex);
  else cluster.releaseAt.set(nodeIndex, release);
  campaign.start(nodeIndex);
  const { tookMs } = await until('doozer status to report healthy', 120_000, async () =>
    (await cluster.doozer(campaign.nodeIndexes, ['status'])).status === 0 ? true : null,
  );
  const [kind, which] = release === null ? ['upgrade', 'new'] : ['rollback', 'old'];
  const text = `${cluster.address(nodeIndex)} runs the ${which} release, healthy after ${tookMs} ms`;
  campaign.recordFault(kind, text);
}

/** Starts a program that uses the released library. `stop` throws if any of its requests failed. */
async function startProgram(released: string, addresses: readonly string[]) {
  const { connect } = await releasedLibrary(released);
  const client = await connect({ addresses });
  const stopping = new AbortController();
  const run = async (): Promise<number> => {
    let count = 0;
    for (; !stopping.signal.aborted; count += 2) {
      const revision = await client.set('/program', String(count));
      const file = await client.get('/program');
      expect(file?.revision === revision, `the file has revision ${revision}`);
    }
    return count;
  };
  const running = run();
  // It may reject long before `stop` awaits it.
  running.catch(() => {});
  return {
    stop: async (): Promise<number> => {
      stopping.abort();
      return await running.finally(() => client.close());
    },
  };
}

/**
 * Ignores legacy clients, which lose their connection when a node stops, and clients with a
 * one-second timeout.
 */
function expectNoFailures({ recorder, reporter }: Campaign): void {
  const libraryOperations = recorder.operations.filter(({ workload }) => /^lib-\d/.test(workload));
  const failed = libraryOperations.filter(
    ({ told }) =>
      told?.kind === 'unknown' || (told?.kind === 'refused' && told.code !== 'ERR_REV_MISMATCH'),
  );
  reporter.result(
    `${libraryOperations.length} requests of the current library, ${failed.length} failed`,
  );
  expect(failed.length === 0, `no request fails: ${JSON.stringify(failed.slice(0, 3))}`);
}
