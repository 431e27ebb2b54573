import { connect, type Socket } from 'node:net';
import { limits, prng } from '../../src/base/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import { answerTimes, inMib, isUnharmed, memoryIsBack, residentBytes } from '../support/health.ts';
import { drillOptions } from '../support/options.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Story } from '../support/story.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import { hostileRequest } from './requests.ts';

const requests = 10_000;
const mib = 1024 * 1024;
/**
 * How much more memory a node may retain after an attack. Its heap grows in steps and does not
 * shrink completely.
 */
const memoryKeptMax = 96 * mib;
/**
 * The additional allowance for partial frames. Their memory is outside the heap, and V8 may take
 * minutes to release it. The drill only requires that it is bounded and does not grow on a second
 * attack.
 */
const halfFramesKeptMax = 2 * limits.unfinishedBytesMax;
const answerMsMax = 2000;

export async function drill(scratch: Scratch, story: Story, words: readonly string[]) {
  const { seed } = drillOptions(words);
  story.seed = seed;
  const cluster = await DrillCluster.plan(scratch, 3);
  const nodes = await cluster.three(story);
  const target = nodes[await cluster.leader([0, 1, 2])] ?? nodes[0];
  for (let i = 0; i < 5; i++) await answerTimes(target.address);
  const before = await memoryIsBack(target, Number.POSITIVE_INFINITY);
  story.figure(`before: ${inMib(before)}, ${await told(target)}`);
  const slow = startSlow(target.address);
  const attacks = [
    ['random requests', () => atRandom(target.address, seed)],
    ['waits that complete', () => waits(target.address, true)],
    ['abandoned waits', () => waits(target.address, false)],
    ['connections', () => connections(target.address, story)],
    ['connections, again', () => connections(target.address, story)],
    ['half-sent frames', () => halfFrames(target.address)],
    ['half-sent frames, again', () => halfFrames(target.address)],
  ] as const;
  for (const [name, attack] of attacks) {
    const startMs = nowMs();
    const what = await attack();
    const tookMs = Math.round(nowMs() - startMs);
    const peak = residentBytes(target);
    const times = await told(target);
    const kept = memoryKeptMax + (name.startsWith('half') ? halfFramesKeptMax : 0);
    const after = await memoryIsBack(target, before + kept);
    for (const node of nodes) isUnharmed(node);
    story.figure(
      `${name}: ${what}, in ${tookMs} ms; ${times}; ${inMib(peak)}, then ${inMib(after)}`,
    );
  }
  story.figure(`one byte per second: ${await slow}`);
  for (const node of nodes) isUnharmed(node);
}

async function told({ address }: Doozerd): Promise<string> {
  const { medianMs, maxMs } = await answerTimes(address);
  expect(
    maxMs < answerMsMax,
    `responses take less than ${answerMsMax} ms, but the slowest took ${maxMs} ms`,
  );
  return `SET and GET of other clients take ${medianMs.toFixed(1)} ms, ${maxMs.toFixed(1)} ms at most`;
}

/** A connection that only counts the bytes it receives. */
class Crude {
  readonly socket: Socket;
  bytes = 0;
  closed = false;

  constructor(address: string) {
    const [host = '', port = ''] = address.split(':');
    this.socket = connect({ host, port: Number(port), noDelay: true });
    this.socket.on('data', (chunk) => {
      this.bytes += chunk.length;
    });
    this.socket.on('error', () => {});
    this.socket.once('close', () => {
      this.closed = true;
    });
  }
}

/**
 * A malformed request is the last on its connection, because it could consume the bytes that follow
 * it.
 */
async function atRandom(address: string, seed: number): Promise<string> {
  const random = prng(seed);
  const all = [new Crude(address)];
  for (let n = 0; n < requests; n++) {
    const last = all.at(-1) ?? new Crude(address);
    const { bytes, damaged } = hostileRequest(random);
    last.socket.write(bytes);
    if (!damaged) continue;
    last.socket.end();
    if (all.length % 20 === 0) await ended(all.slice(-20));
    all.push(new Crude(address));
  }
  all.at(-1)?.socket.end();
  await ended(all);
  const bytes = all.reduce((sum, one) => sum + one.bytes, 0);
  return `${requests} on ${all.length} connections, ${bytes} bytes of responses (seed ${seed})`;
}

const ended = (all: readonly Crude[]) =>
  until('connections to close', 30_000, () => (all.every(({ closed }) => closed) ? true : null), 1);

async function startSlow(address: string): Promise<string> {
  const slow = new Crude(address);
  const startMs = nowMs();
  const frame = Buffer.alloc(1000, 0x61);
  frame.writeInt32BE(996);
  let sent = 0;
  while (!slow.closed) {
    slow.socket.write(frame.subarray(sent, ++sent));
    await pause(1000);
    const tookMs = nowMs() - startMs;
    expect(tookMs < 2 * limits.unfinishedMs, 'the node closes a slow connection in time');
  }
  return `closed after ${Math.round((nowMs() - startMs) / 1000)} s and ${sent} bytes`;
}

async function waits(address: string, answered: boolean): Promise<string> {
  const client = await DoozerClient.connect(address, 5000);
  const beyond = 10;
  const { rev } = await client.ask({ verb: verbs.rev });
  const from = (rev ?? 0) + 1;
  const results = Array.from({ length: limits.watchersPerConnectionMax + beyond }, () =>
    client.ask({ verb: verbs.wait, path: '/hostile/woken', rev: from }, 120_000).then(
      ({ errDetail }) => (errDetail === null ? 'event' : errDetail),
      () => 'closed',
    ),
  );
  const last = await Promise.all(results.slice(-beyond));
  expect(
    last.every((text) => text.startsWith('overloaded')),
    `waits beyond the limit are rejected: ${last[0]}`,
  );
  if (!answered) {
    client.close();
    await Promise.all(results);
    return `${limits.watchersPerConnectionMax} waits abandoned`;
  }
  const startMs = nowMs();
  const value = Buffer.from('x');
  await client.ask({ verb: verbs.set, path: '/hostile/woken', value, rev: -1 });
  const events = (await Promise.all(results)).filter((text) => text === 'event').length;
  expect(events === limits.watchersPerConnectionMax, `all waits complete, not only ${events}`);
  client.close();
  return `${events} waits completed by one write within ${Math.round(nowMs() - startMs)} ms; ${beyond} more: "${last[0]}"`;
}

async function halfFrames(address: string): Promise<string> {
  const begun = Buffer.alloc(limits.frameBytesMax, 0x61);
  begun.writeInt32BE(limits.frameBytesMax);
  const all = Array.from({ length: 100 }, () => new Crude(address));
  for (const one of all) one.socket.write(begun);
  const isDone = () => all.every(({ closed, socket }) => closed || socket.writableLength === 0);
  await until('all partial frames to be sent or their connections closed', 60_000, () =>
    isDone() ? true : null,
  );
  await pause(200);
  const ended = all.filter(({ closed }) => closed).length;
  expect(ended > 0, 'the node closes some of the connections');
  for (const { socket } of all) socket.destroy();
  return `100 of 8 MiB, ${ended} of them closed`;
}

async function connections(address: string, story: Story): Promise<string> {
  const beyond = 100;
  const all: Crude[] = [];
  const refusedBySystem = () => all.some(({ socket }) => socket.errored !== null);
  for (let n = 0; n < limits.connectionsMax && !refusedBySystem(); n++) {
    all.push(new Crude(address));
    if (n % 200 === 199) {
      const last = all.slice(-200);
      const isOpen = () => last.every(({ socket }) => !socket.connecting);
      await until('connections to open', 30_000, () => (isOpen() ? true : null));
    }
  }
  if (refusedBySystem()) story.tell(`this system opens no more than ${all.length} connections`);
  const self = Buffer.from('000000021014', 'hex');
  for (const { socket } of all) socket.write(self);
  const answered = () => all.filter(({ bytes }) => bytes > 0).length;
  // The drill's own clients may occupy a few connection slots.
  const due = all.length - 20;
  await until('a response on every connection', 60_000, () => (answered() >= due ? true : null));
  const more = Array.from({ length: beyond }, () => new Crude(address));
  for (const { socket } of more) socket.write(self);
  // The node accepts a few extra connections because they come from its own machine.
  const closed = () => more.filter((one) => one.closed).length;
  await until('the excess connections to be closed', 30_000, () =>
    closed() >= beyond - limits.connectionsOperators ? true : null,
  );
  const open = answered();
  for (const { socket } of [...all, ...more]) socket.destroy();
  await until('the node to accept new connections', 30_000, async () => {
    const client = await DoozerClient.connect(address);
    await client.ask({ verb: verbs.rev }).finally(() => client.close());
    return true;
  });
  return `${open} of ${all.length} concurrent connections served, ${closed()} of ${beyond} more closed`;
}
