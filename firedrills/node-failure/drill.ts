import { readFileSync } from 'node:fs';
import { DrillCluster } from '../support/cluster.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'first',
  timeoutMs: standardTimeoutMs,
};

/** `-timeout 5`, as in drill.md. */
const timeoutSeconds = 5;
/** The last heartbeat may have been sent up to a second before the stop. */
const removedMsMin = 4000;
/** Generous, for busy machines. The drill prints the actual times. */
const timeoutMs = 30_000;

type Case = {
  readonly title: string;
  readonly victim: 'second' | 'leader' | 'first';
  readonly spare: boolean;
};

const cases: readonly Case[] = [
  { title: 'the second node is stopped', victim: 'second', spare: false },
  { title: 'the leader is stopped', victim: 'leader', spare: false },
  { title: 'the first node is stopped', victim: 'first', spare: false },
  { title: 'a spare is attached', victim: 'second', spare: true },
];

/** Runs the steps of drill.md for each of the four cases. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const victims = argv.filter((word) => cases.some(({ victim }) => victim === word));
  const selected = cases.filter(({ victim }) => victims.length === 0 || victims.includes(victim));
  const left = [...selected];
  const oneByOne = async (): Promise<void> => {
    for (let scenario = left.shift(); scenario !== undefined; scenario = left.shift()) {
      const nodes = await run(scratch, reporter, scenario);
      await Promise.all(nodes.map((node) => node.kill()));
    }
  };
  // Run two cases at once, because they mostly wait.
  await Promise.all([oneByOne(), oneByOne()]);
}

async function run(
  scratch: Scratch,
  reporter: Reporter,
  scenario: Case,
): Promise<readonly Doozerd[]> {
  const cluster = await DrillCluster.plan(scratch, 5, '-timeout', String(timeoutSeconds));
  const nodes: Doozerd[] = await cluster.startThreeVoters(reporter);
  expect(nodes.every(showsInPs), 'ps shows the arguments, and the name is doozerd');
  if (scenario.spare) {
    nodes.push(cluster.start(4, 0));
    await cluster.waitUntilReady(4);
  }
  const victim =
    scenario.victim === 'second'
      ? 1
      : scenario.victim === 'first'
        ? 0
        : await cluster.leader([0, 1, 2]);
  const others = [0, 1, 2].filter((nodeIndex) => nodeIndex !== victim);
  const [liveNode = 0] = others;
  const oldId = await cluster.id(victim);
  const slot = await cluster.findSlot([liveNode], oldId);

  const watcher = watchAll(cluster, victim === 0 ? 0 : liveNode);
  await until('the watch to print', timeoutMs, () => (watcher.records() > 0 ? true : null));

  reporter.log(
    `${scenario.title}: stop ${cluster.address(victim)} (kill -STOP ${nodes[victim]?.pid})`,
  );
  nodes[victim]?.signal('SIGSTOP');
  const stoppedMs = nowMs();
  const recordsBefore = watcher.records();
  const writes = startWriters(cluster.address(liveNode));

  await verifySlotChange(cluster, reporter, scenario, { asked: liveNode, slot, oldId, stoppedMs });
  await until("the node's files in /ctl/node to be deleted", timeoutMs, async () =>
    (await cluster.files([liveNode], `/ctl/node/${oldId}`)).size === 0 ? true : null,
  );
  const { succeeded, failed, longestMs } = await writes.stop();
  reporter.result(
    `${scenario.title}: meanwhile ${succeeded} writes through another node succeeded, ${failed} failed, longest wait ${longestMs} ms`,
  );
  expect(failed === 0 || victim !== 1, 'no write through a live node fails');
  await until('the watch to continue', timeoutMs, () =>
    watcher.records() > recordsBefore ? true : null,
  );

  if (!scenario.spare) {
    nodes.push(cluster.start(3, liveNode));
    const { tookMs, value } = await cluster.waitForSlot([liveNode], slot, timeoutMs);
    expect(value === (await cluster.id(3)), 'the fourth node took the slot');
    reporter.result(
      `${scenario.title}: a new fourth node holds the slot ${tookMs} ms after its start`,
    );
  }
  await resumeNode(cluster, reporter, scenario, nodes[victim], victim, liveNode, oldId);
  watcher.stop();
  return nodes;
}

async function verifySlotChange(
  cluster: DrillCluster,
  reporter: Reporter,
  scenario: Case,
  at: { asked: number; slot: string; oldId: string; stoppedMs: number },
): Promise<void> {
  const { value } = await until('the slot to be released', timeoutMs, async () => {
    const body = await cluster.get([at.asked], `/ctl/cal/${at.slot}`);
    return body === at.oldId ? null : { body };
  });
  const tookMs = Math.round(nowMs() - at.stoppedMs);
  const what = value.body === '' ? 'is empty' : `went to ${value.body} in one step`;
  reporter.result(`${scenario.title}: slot ${at.slot} ${what} ${tookMs} ms after the stop`);
  expect(
    (value.body !== '') === scenario.spare,
    'a spare fills the slot immediately; without a spare the slot is empty',
  );
  expect(tookMs >= removedMsMin, 'the node is not removed before -timeout has passed');
}

async function resumeNode(
  cluster: DrillCluster,
  reporter: Reporter,
  scenario: Case,
  node: Doozerd | undefined,
  nodeIndex: number,
  liveNode: number,
  oldId: string,
): Promise<void> {
  const slotsBefore = await cluster.slots([liveNode]);
  reporter.log(`${scenario.title}: resume ${cluster.address(nodeIndex)} (kill -CONT)`);
  node?.signal('SIGCONT');
  const { value, tookMs } = await until(
    'the resumed node to rejoin as a spare',
    timeoutMs,
    async () => {
      const id = await cluster.id(nodeIndex);
      if (id === oldId) return null;
      const address = (await cluster.files([liveNode], `/ctl/node/${id}`)).get(
        `/ctl/node/${id}/addr`,
      );
      return address === cluster.address(nodeIndex) ? id : null;
    },
  );
  reporter.result(
    `${scenario.title}: the resumed node is a spare under a new id after ${tookMs} ms`,
  );
  expect((await cluster.slots([liveNode])) === slotsBefore, 'the resumed node changed no slot');
  const { status } = await cluster.doozer([liveNode], ['add', '/ctl/cal/9']);
  expect(status === 0, 'a slot is added for the resumed node');
  const taken = await cluster.waitForSlot([liveNode], '9', timeoutMs, value);
  reporter.result(
    `${scenario.title}: the resumed node filled a slot ${taken.tookMs} ms after it was added`,
  );
}

const showsInPs = (node: Doozerd): boolean => {
  const comm = readFileSync(`/proc/${node.pid}/comm`, 'utf8').trim();
  const argv = readFileSync(`/proc/${node.pid}/cmdline`, 'utf8').split('\0');
  return comm === 'doozerd' && argv.includes('-l') && argv.includes(node.address);
};

/** Runs `doozer watch '/**'` and counts the records that it prints. */
function watchAll(cluster: DrillCluster, nodeIndex: number) {
  const child = cluster.watch(nodeIndex, '/**');
  let records = 0;
  child.stdout?.on('data', (chunk: Buffer) => {
    records += chunk.toString().match(/^\S+ \d+ \w* \d+$/gm)?.length ?? 0;
  });
  return { records: () => records, stop: () => child.kill('SIGTERM') };
}

/**
 * Enough concurrent writers to produce more revisions than the history retains before the watch
 * finds another node.
 */
const writers = 8;

/** Writes through one node until stopped. */
function startWriters(address: string) {
  let stopped = false;
  let succeeded = 0;
  let failed = 0;
  let longestMs = 0;
  const write = async (path: string): Promise<void> => {
    const client = await DoozerClient.connect(address, 2000);
    for (let n = 0; !stopped; n++) {
      const startMs = nowMs();
      const value = Buffer.from(String(n));
      const request = { verb: verbs.set, path, value, rev: -1 };
      const response = await client.request(request, 10_000).catch(() => null);
      if (response !== null && response.errCode === null) succeeded++;
      else failed++;
      longestMs = Math.max(longestMs, Math.round(nowMs() - startMs));
    }
    client.close();
  };
  const running = Promise.all(Array.from({ length: writers }, (_, i) => write(`/drill/${i}`)));
  return {
    stop: async () => {
      stopped = true;
      await running;
      return { succeeded, failed, longestMs };
    },
  };
}
