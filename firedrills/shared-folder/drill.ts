import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../src/base/index.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { expect, nowMs, until } from '../support/wait.ts';
import { Place } from './place.ts';

/** The minimum wait of a node that cannot see whether the previous lock holder is alive. */
const takeOverMs = limits.lockSilentMs + limits.lockSettleMs;
/** On a busy machine, merely starting a process can take seconds. */
const patienceMs = 30_000;

export async function drill(scratch: Scratch, story: Story): Promise<void> {
  const folder = join(scratch.folder, 'data');
  const [east, west] = await Promise.all([
    Place.make(scratch, 'east'),
    Place.make(scratch, 'west'),
  ]);
  const acknowledged: number[] = [];

  const first = east.start(folder);
  await ready(first);
  east.load(0, acknowledged);
  await until('a thousand writes', patienceMs, () => (acknowledged.length >= 1000 ? true : null));
  const second = west.start(folder);
  await refused(second, 'east');
  story.tell('a node on another machine is rejected and names the holder of the directory');

  process.kill(east.pidOf(first), 'SIGSTOP');
  const stoodStillMs = nowMs();
  const third = west.start(folder);
  await ready(third);
  story.figure(`took the directory over from a paused holder after ${since(stoodStillMs)}`);
  const later: number[] = [];
  west.load(1_000_000, later);
  await until('a thousand writes', patienceMs, () => (later.length >= 1000 ? true : null));
  first.signal('SIGCONT');
  await refused(first, 'west');
  story.tell('the paused node resumed and exited');
  acknowledged.push(...later);

  process.kill(west.pidOf(third), 'SIGKILL');
  await third.ended;
  const killedMs = nowMs();
  const fourth = west.start(folder);
  await ready(fourth);
  story.figure(`after kill -9, a node runs again on the same machine after ${since(killedMs)}`);
  expect(waitedMs(folder, fourth) < takeOverMs, 'the node did not wait for the dead holder');

  process.kill(west.pidOf(fourth), 'SIGKILL');
  const againMs = nowMs();
  const fifth = east.start(folder);
  await ready(fifth);
  story.figure(`and on the other machine after ${since(againMs)}`);

  const there = east.files();
  const missing = acknowledged.filter((n) => !there.has(n));
  expect(missing.length === 0, `no acknowledged write is lost (${missing.slice(0, 5)})`);
  story.figure(`${acknowledged.length} acknowledged writes, none missing`);
}

async function ready(node: Doozerd): Promise<void> {
  await until(`${node.address} to listen`, patienceMs, () => {
    if (!node.isRunning) throw new Error(node.tail(3));
    return node.tail(5).includes('"listening"') ? true : null;
  });
}

async function refused(node: Doozerd, holder: string): Promise<void> {
  const { value: status } = await until('the node to exit', patienceMs, async () =>
    node.isRunning ? null : { is: await node.ended },
  );
  const said = node.tail(3);
  const names = new RegExp(`process \\d+ holds it, on host "${holder}" since `);
  expect(status.is === 1 && names.test(said), `the node exits and names the holder: ${said}`);
}

/** Returns the time from requesting the directory's lock to recovering the log. */
function waitedMs(folder: string, node: Doozerd): number {
  const [, asked = ''] = /^since (.+)$/m.exec(readFileSync(join(folder, 'lock'), 'utf8')) ?? [];
  const [, read = ''] = /"time":"([^"]+)".*"log recovered"/.exec(node.tail(10)) ?? [];
  return Date.parse(read) - Date.parse(asked);
}

const since = (ms: number): string => `${((nowMs() - ms) / 1000).toFixed(1)} s`;
