import { DrillCluster } from '../support/cluster.ts';
import { DoozerClient, verbs, WriteLoad } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import { verifyAcknowledged } from '../support/read-back.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/** The number of values to write, which produces enough log for more than two snapshots. */
const bodies = 640;
/** Files are overwritten repeatedly, so a snapshot is smaller than the log. */
const files = 128;
const bodyBytes = 256 * 1024;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 5);
  await cluster.startThreeVoters(reporter);
  await fill(cluster.address(0));
  reporter.log(`wrote ${bodies} values of ${bodyBytes} bytes`);
  const load = new WriteLoad(
    [0, 1, 2].map((index) => cluster.address(index)),
    16,
    2000,
  );
  const startMs = nowMs();
  const fresh = [cluster.start(3, 1), cluster.start(4, 2)];
  for (const name of ['3', '4']) {
    const { status } = await cluster.doozer([0], ['add', `/ctl/cal/${name}`]);
    expect(status === 0, 'a slot is added');
  }
  for (const name of ['3', '4']) await cluster.waitForSlot([0], name, 60_000);
  reporter.result(
    `two empty nodes attached concurrently became voters after ${Math.round(nowMs() - startMs)} ms`,
  );
  await load.stop();
  for (const index of [3, 4]) {
    const read = await verifyAcknowledged(cluster.address(index), load.acknowledged);
    reporter.result(`node ${index} has all ${read} writes acknowledged in the meantime`);
  }
  const installed = fresh.filter((node) => node.tail(10_000).includes('snapshot installed'));
  expect(installed.length === 2, 'both nodes installed a snapshot');
}

async function fill(address: string): Promise<void> {
  const client = await DoozerClient.connect(address, 2000);
  const body = Buffer.alloc(bodyBytes, 7);
  const concurrency = 16;
  for (let at = 0; at < bodies; at += concurrency) {
    await Promise.all(
      Array.from({ length: concurrency }, async (_, i) => {
        const request = {
          verb: verbs.set,
          path: `/big/f${(at + i) % files}`,
          value: body,
          rev: -1,
        };
        const response = await client.request(request, 20_000);
        expect(response.errCode === null, `file ${at + i} is written (${response.errDetail})`);
      }),
    );
  }
  client.close();
}
