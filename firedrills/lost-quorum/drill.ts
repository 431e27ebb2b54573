import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrillCluster } from '../support/cluster.ts';
import { WriteLoad } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import { verifyAcknowledged } from '../support/read-back.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const clients = 16;
const loadMs = 1500;
/** The minimum by which a new epoch advances the revision. */
const revisionJumpMin = 1_000_000_000;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  await recoverFromTwoVoters(scratch, reporter);
  await recoverFromThreeVoters(scratch, reporter);
}

/** With two voters, the survivor has every acknowledged write. */
async function recoverFromTwoVoters(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 3);
  const nodes = [cluster.start(0)];
  await cluster.waitUntilReady(0);
  nodes.push(cluster.start(1, 0));
  await addSlot(cluster, '1');
  const load = new WriteLoad([cluster.address(0), cluster.address(1)], clients, 2000);
  await pause(loadMs);
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(dataDirectory(scratch, cluster, 0), { recursive: true });
  reporter.log("killed both nodes under load and deleted the first node's data directory");
  const startMs = nowMs();
  const { output } = await newEpoch(scratch, cluster, 1, 0, '--yes');
  expect(output.includes('all acknowledged writes'), 'new-epoch reports that nothing is lost');
  cluster.start(1);
  await cluster.waitUntilReady(1);
  reporter.result(
    `two voters: the survivor serves requests ${Math.round(nowMs() - startMs)} ms after the command`,
  );
  await load.stop();
  const read = await verifyAcknowledged(cluster.address(1), load.acknowledged);
  reporter.result(`two voters: all ${read} acknowledged writes are present`);
  cluster.start(2, 1);
  await cluster.waitForSlot([1], '0', 20_000);
  reporter.log('an empty node replaced the lost one');
  await Promise.all(scratch.nodes.map((node) => node.kill()));
}

/** With three voters, one is lost and another returns after the new epoch has started. */
async function recoverFromThreeVoters(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 4);
  const nodes = await cluster.startThreeVoters(reporter);
  const set = await cluster.doozer([0], ['set', '/kept', '-1'], 'before');
  expect(set.status === 0, `a file is written (${set.stderr})`);
  const seen = Number((await cluster.doozer([2], ['rev'])).stdout);
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(dataDirectory(scratch, cluster, 0), { recursive: true });
  const late = cluster.start(1);
  await until('the second node to report its id', 10_000, () => cluster.id(1));
  const { output: refusal } = await newEpoch(scratch, cluster, 2, 2, '--yes');
  expect(refusal.includes(cluster.address(1)), 'the command names the member that still responds');
  await late.kill();
  await newEpoch(scratch, cluster, 2, 0, '--yes');
  cluster.start(2);
  await cluster.waitUntilReady(2);
  expect((await cluster.get([2], '/kept')) === 'before', 'the file is present');
  const rev = Number((await cluster.doozer([2], ['rev'])).stdout);
  expect(rev > seen + revisionJumpMin, `the revision jumped: ${seen}, then ${rev}`);
  const watch = await cluster.doozer([2], ['-r', String(seen), 'watch', '/kept']);
  expect(watch.status !== 0, `a watch from revision ${seen} fails (${watch.stderr})`);
  reporter.log(`the third node continues alone: revision ${seen}, then ${rev}`);
  const again = cluster.start(1);
  const advice = `start ${await cluster.id(1)} with an empty data directory`;
  await until('the second node to learn that its epoch has ended', 10_000, () =>
    again.tail(10_000).includes(advice) ? true : null,
  );
  const { stdout } = await cluster.doozer([2], ['members']);
  expect(!stdout.includes(cluster.address(1)), 'the second node is not a member');
  await again.kill();
  rmSync(dataDirectory(scratch, cluster, 1), { recursive: true });
  cluster.start(1, 2);
  cluster.start(3, 2);
  for (const name of ['0', '1', '2']) await cluster.waitForSlot([2], name, 20_000);
  reporter.result(
    'three voters: an old member is rejected, and rejoins with an empty data directory',
  );
}

async function addSlot(cluster: DrillCluster, name: string): Promise<void> {
  const { status, stderr } = await cluster.doozer([0], ['add', `/ctl/cal/${name}`]);
  expect(status === 0, `a slot is added (${stderr})`);
  await cluster.waitForSlot([0], name, 10_000);
}

const dataDirectory = (scratch: Scratch, cluster: DrillCluster, nodeIndex: number): string =>
  join(scratch.folder, 'local.doozer', cluster.address(nodeIndex).replace(':', '-'));

/** Runs `doozerd new-epoch` on the data directory of a stopped node. */
async function newEpoch(
  scratch: Scratch,
  cluster: DrillCluster,
  nodeIndex: number,
  status: number,
  ...words: string[]
): Promise<{ readonly output: string }> {
  const directory = dataDirectory(scratch, cluster, nodeIndex);
  const command = scratch.doozerd(`epoch:${nodeIndex}`, ['new-epoch', ...words, directory]);
  const ended = await command.ended;
  const output = command.output;
  expect(ended === status, `new-epoch exits with ${status}, not ${ended}: ${output}`);
  return { output };
}
