import { DrillCluster } from '../support/cluster.ts';
import { WriteLoad } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { verifyAcknowledged } from '../support/read-back.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, median, nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'alone',
  timeoutMs: standardTimeoutMs,
};

const kills = 6;
const clients = 64;
const medianMsMax = 300;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 3);
  const nodes: Doozerd[] = await cluster.startThreeVoters(reporter);
  const load = new WriteLoad(cluster.addresses, clients, 2000);
  const outages: number[] = [];
  for (let i = 0; i < kills; i++) {
    await pause(1000);
    const nodeIndex = await cluster.leader([0, 1, 2]);
    const killedMs = nowMs();
    await nodes[nodeIndex]?.kill();
    await until('writes to succeed again', 10_000, () => load.firstSuccessAfter(killedMs + 50), 5);
    await pause(1000);
    const outage = Math.round(load.longestGap(killedMs, nowMs()));
    outages.push(outage);
    reporter.log(
      `killed the leader ${cluster.address(nodeIndex)}: no write succeeded for ${outage} ms`,
    );
    nodes[nodeIndex] = cluster.start(nodeIndex);
    await cluster.waitUntilReady(nodeIndex);
  }
  await load.stop();
  const read = await verifyAcknowledged(cluster.address(0), load.acknowledged);
  const worst = Math.max(...outages);
  reporter.result(
    `write outage after kill -9 of the leader: median ${median(outages)} ms, worst ${worst} ms of ${kills}; ${read} acknowledged writes, none missing`,
  );
  expect(median(outages) < medianMsMax, `the median is under ${medianMsMax} ms`);
}
