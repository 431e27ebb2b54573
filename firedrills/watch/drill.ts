import type { ChildProcess } from 'node:child_process';
import { DrillCluster } from '../support/cluster.ts';
import { WriteLoad } from '../support/doozer-client.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const nodeIndexes = [0, 1, 2] as const;
const rounds = 2;
const writers = 4;
/** Longer than the watch waits before it reports that no node responds. */
const outageMs = 20_000;

/** Runs `doozer watch` and `doozer wait` as a script would, while nodes are killed. */
export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const cluster = await DrillCluster.plan(scratch, 3, '-hist', '1000000');
  const nodes = await cluster.startThreeVoters(reporter);
  const uri = `doozer:?ca=${cluster.address(0)}`;
  const watch = capture(scratch.client(uri, ['-json', '-r', '1', 'watch', '/**']));
  const wait = capture(scratch.client(uri, ['-json', 'wait', '/the/end']));
  await until('the watch to start', 10_000, () => (watch.out() === '' ? null : true));
  // A command that cannot reach a node at startup exits, so wait until both are connected.
  const bothConnected = async () =>
    (await countConnections(cluster.address(0))) >= 2 ? true : null;
  await until('both commands to connect', 10_000, bothConnected);

  const load = new WriteLoad(cluster.addresses, writers, 2000);
  for (let round = 0; round < rounds; round++) {
    for (const nodeIndex of nodeIndexes) {
      await nodes[nodeIndex]?.kill();
      await pause(500);
      nodes[nodeIndex] = cluster.start(nodeIndex);
      await cluster.waitUntilReady(nodeIndex);
    }
    reporter.log(`killed and restarted each of the three nodes, round ${round + 1} of ${rounds}`);
  }
  await load.stop();
  for (const node of nodes) await node.kill();
  reporter.log('killed all three nodes');
  await until('the watch to report the outage', outageMs, () =>
    /no node has/.test(watch.err()) ? true : null,
  );
  reporter.log(watch.err().trim());
  for (const nodeIndex of nodeIndexes) nodes[nodeIndex] = cluster.start(nodeIndex);
  await cluster.waitUntilReady(0);
  const { stdout } = await cluster.doozer([0], ['set', '/the/end', '-1'], 'x');
  const end = Number(stdout);
  await until('the watch to reach the final revision', 20_000, () =>
    lastRevision(watch.out()) >= end ? true : null,
  );

  const revisions = parseRevisions(watch.out());
  const from = revisions[0] ?? 0;
  const wrong = revisions.findIndex((revision, i) => revision !== from + i);
  expect(wrong < 0, `the next revision is ${from + wrong}, not ${revisions[wrong]}`);
  await until('the wait to exit', 20_000, () => (wait.child.exitCode === null ? null : true));
  expect(wait.child.exitCode === 0, `wait exits with status 0: ${wait.err()}`);
  expect(wait.out().includes(`"revision":${end},`), `wait prints revision ${end}: ${wait.out()}`);
  // The command checks every five seconds, so its notice may come after the event.
  const isBack = () => (/reconnected to the cluster/.test(watch.err()) ? true : null);
  await until('the watch to report that a node responds again', outageMs, isBack);
  reporter.result(
    `the watch survived ${rounds * nodeIndexes.length} kills and the loss of all nodes: ${revisions.length} records, with each revision from ${from} to ${from + revisions.length - 1} exactly once`,
  );
}

async function countConnections(address: string): Promise<number> {
  const metrics = await (await fetch(`http://${address}/metrics`)).text();
  return Number(/^doozer_connections (\d+)$/m.exec(metrics)?.[1]);
}

/** Captures the output of a process. */
function capture(child: ChildProcess) {
  const output = { out: '', err: '' };
  child.stdout?.on('data', (chunk: Buffer) => {
    output.out += chunk.toString();
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    output.err += chunk.toString();
  });
  return { child, out: () => output.out, err: () => output.err };
}

const parseRevisions = (out: string): number[] =>
  out
    .split('\n')
    .slice(0, -1)
    .map((line) => (JSON.parse(line) as { revision: number }).revision);

/** Returns the revision on the last complete line, or 0 if there is none. */
const lastRevision = (out: string): number => {
  const lines = out.split('\n').slice(-2, -1);
  return lines[0] === undefined || lines[0] === '' ? 0 : (parseRevisions(`${lines[0]}\n`)[0] ?? 0);
};
