import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../src/base/index.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, until } from '../support/wait.ts';
import { SharedDiskHost } from './shared-disk-host.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'unshare', 'ip'],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

/**
 * How long a node waits at least before it takes over a data directory whose previous owner may
 * still be alive.
 */
const takeOverMs = limits.lockStaleMs + limits.lockSettleMs;
/** On a busy machine, merely starting a process can take seconds. */
const timeoutMs = 30_000;

export async function drill(scratch: Scratch, reporter: Reporter): Promise<void> {
  const directory = join(scratch.folder, 'data');
  const [east, west] = await Promise.all([
    SharedDiskHost.make(scratch, 'east'),
    SharedDiskHost.make(scratch, 'west'),
  ]);
  const acknowledged: number[] = [];

  const first = east.start(directory);
  await waitUntilListening(first);
  east.load(0, acknowledged);
  await until('a thousand writes', timeoutMs, () => (acknowledged.length >= 1000 ? true : null));
  const second = west.start(directory);
  await expectRejected(second, 'east');
  reporter.log(
    'a node on another machine is rejected, and names the process that has locked the data directory',
  );

  process.kill(east.nodePid(first), 'SIGSTOP');
  const pausedAtMs = nowMs();
  const third = west.start(directory);
  await waitUntilListening(third);
  reporter.result(
    `a node took over the data directory from a paused node after ${since(pausedAtMs)}`,
  );
  const later: number[] = [];
  west.load(1_000_000, later);
  await until('a thousand writes', timeoutMs, () => (later.length >= 1000 ? true : null));
  first.signal('SIGCONT');
  await expectRejected(first, 'west');
  reporter.log('the paused node resumed and exited');
  acknowledged.push(...later);

  process.kill(west.nodePid(third), 'SIGKILL');
  await third.ended;
  const killedMs = nowMs();
  const fourth = west.start(directory);
  await waitUntilListening(fourth);
  reporter.result(`after kill -9, a node runs again on the same machine after ${since(killedMs)}`);
  expect(
    waitedMs(directory, fourth) < takeOverMs,
    "the node did not wait for the killed process's lock to expire",
  );

  process.kill(west.nodePid(fourth), 'SIGKILL');
  const againMs = nowMs();
  const fifth = east.start(directory);
  await waitUntilListening(fifth);
  reporter.result(
    `after another kill -9, a node runs on the other machine after ${since(againMs)}`,
  );

  const present = east.files();
  const missing = acknowledged.filter((n) => !present.has(n));
  expect(missing.length === 0, `no acknowledged write is lost (${missing.slice(0, 5)})`);
  reporter.result(`${acknowledged.length} acknowledged writes, none missing`);
}

async function waitUntilListening(node: Doozerd): Promise<void> {
  await until(`${node.address} to listen`, timeoutMs, () => {
    if (!node.isRunning) throw new Error(node.tail(3));
    return node.tail(5).includes('"listening"') ? true : null;
  });
}

async function expectRejected(node: Doozerd, holder: string): Promise<void> {
  const { value: status } = await until('the node to exit', timeoutMs, async () =>
    node.isRunning ? null : { is: await node.ended },
  );
  const output = node.tail(3);
  const names = new RegExp(`process \\d+ holds it, on host "${holder}" since `);
  expect(
    status.is === 1 && names.test(output),
    `the node exits and names the process that holds the lock: ${output}`,
  );
}

/** Returns the time from requesting the directory's lock to recovering the log. */
function waitedMs(directory: string, node: Doozerd): number {
  const [, requestedAt = ''] =
    /^since (.+)$/m.exec(readFileSync(join(directory, 'lock'), 'utf8')) ?? [];
  const [, read = ''] = /"time":"([^"]+)".*"log recovered"/.exec(node.tail(10)) ?? [];
  return Date.parse(read) - Date.parse(requestedAt);
}

const since = (ms: number): string => `${((nowMs() - ms) / 1000).toFixed(1)} s`;
