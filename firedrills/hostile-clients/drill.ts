import { connect, type Socket } from 'node:net';
import { createPrng, limits } from '../../src/base/index.ts';
import { DrillCluster } from '../support/cluster.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';
import {
  expectHealthy,
  formatMib,
  measureResponseTimes,
  residentBytes,
  waitForMemoryBelow,
} from '../support/health.ts';
import { parseDrillOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';
import { hostileRequest } from './requests.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const connectionsMax = 10_000;
const requests = 10_000;
const mib = 1024 * 1024;
/**
 * How much more memory a node may retain after an attack. Its heap grows in steps and does not
 * shrink completely.
 */
const retainedBytesMax = 96 * mib;
/**
 * The additional allowance for partial frames. Their memory is outside the heap, and V8 may take
 * minutes to release it. The drill only requires that it is bounded and does not grow on a second
 * attack.
 */
const partialFrameBytesMax = 2 * limits.clientStageBytesMax;
const latencyMsMax = 2000;

export async function drill(scratch: Scratch, reporter: Reporter, argv: readonly string[]) {
  const { seed } = parseDrillOptions(argv);
  reporter.seed = seed;
  const cluster = await DrillCluster.plan(scratch, 3, '--max-connections', `${connectionsMax}`);
  const nodes = await cluster.startThreeVoters(reporter);
  const target = nodes[await cluster.leader([0, 1, 2])] ?? nodes[0];
  for (let i = 0; i < 5; i++) await measureResponseTimes(target.address);
  const before = await waitForMemoryBelow(target, Number.POSITIVE_INFINITY);
  reporter.result(`before: ${formatMib(before)}, ${await measureLatency(target)}`);
  const slow = startSlow(target.address);
  const attacks = [
    ['random requests', () => sendRandomRequests(target.address, seed)],
    ['waits that complete', () => floodWaits(target.address, true)],
    ['abandoned waits', () => floodWaits(target.address, false)],
    ['connections', () => floodConnections(target.address, reporter)],
    ['connections, again', () => floodConnections(target.address, reporter)],
    ['half-sent frames', () => sendPartialFrames(target.address)],
    ['half-sent frames, again', () => sendPartialFrames(target.address)],
  ] as const;
  for (const [name, attack] of attacks) {
    const startMs = nowMs();
    const what = await attack();
    const tookMs = Math.round(nowMs() - startMs);
    const peak = residentBytes(target);
    const times = await measureLatency(target);
    const kept = retainedBytesMax + (name.startsWith('half') ? partialFrameBytesMax : 0);
    const after = await waitForMemoryBelow(target, before + kept);
    for (const node of nodes) expectHealthy(node);
    reporter.result(
      `${name}: ${what}, in ${tookMs} ms; ${times}; ${formatMib(peak)}, then ${formatMib(after)}`,
    );
  }
  reporter.result(`one byte per second: ${await slow}`);
  for (const node of nodes) expectHealthy(node);
}

async function measureLatency({ address }: Doozerd): Promise<string> {
  const { medianMs, maxMs } = await measureResponseTimes(address);
  expect(
    maxMs < latencyMsMax,
    `responses take less than ${latencyMsMax} ms, but the slowest took ${maxMs} ms`,
  );
  return `SET and GET of other clients take ${medianMs.toFixed(1)} ms, ${maxMs.toFixed(1)} ms at most`;
}

/** A connection that only counts the bytes it receives. */
class RawConnection {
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
async function sendRandomRequests(address: string, seed: number): Promise<string> {
  const random = createPrng(seed);
  const all = [new RawConnection(address)];
  for (let n = 0; n < requests; n++) {
    const last = all.at(-1) ?? new RawConnection(address);
    const { bytes, damaged } = hostileRequest(random);
    last.socket.write(bytes);
    if (!damaged) continue;
    last.socket.end();
    if (all.length % 20 === 0) await ended(all.slice(-20));
    all.push(new RawConnection(address));
  }
  all.at(-1)?.socket.end();
  await ended(all);
  const bytes = all.reduce((sum, connection) => sum + connection.bytes, 0);
  return `${requests} on ${all.length} connections, ${bytes} bytes of responses (seed ${seed})`;
}

const ended = (all: readonly RawConnection[]) =>
  until('connections to close', 30_000, () => (all.every(({ closed }) => closed) ? true : null), 1);

async function startSlow(address: string): Promise<string> {
  const slow = new RawConnection(address);
  const startMs = nowMs();
  const frame = Buffer.alloc(1000, 0x61);
  frame.writeInt32BE(996);
  let sent = 0;
  while (!slow.closed) {
    slow.socket.write(frame.subarray(sent, ++sent));
    await pause(1000);
    const tookMs = nowMs() - startMs;
    expect(
      tookMs < 2 * limits.partialMessageTimeoutMs,
      'the node closes a slow connection in time',
    );
  }
  return `closed after ${Math.round((nowMs() - startMs) / 1000)} s and ${sent} bytes`;
}

async function floodWaits(address: string, answered: boolean): Promise<string> {
  const client = await DoozerClient.connect(address, 5000);
  const excess = 10;
  const { rev } = await client.request({ verb: verbs.rev });
  const from = (rev ?? 0) + 1;
  const results = Array.from({ length: limits.watchersPerConnectionMax + excess }, () =>
    client.request({ verb: verbs.wait, path: '/hostile/woken', rev: from }, 120_000).then(
      ({ errDetail }) => (errDetail === null ? 'event' : errDetail),
      () => 'closed',
    ),
  );
  const last = await Promise.all(results.slice(-excess));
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
  await client.request({ verb: verbs.set, path: '/hostile/woken', value, rev: -1 });
  const events = (await Promise.all(results)).filter((text) => text === 'event').length;
  expect(events === limits.watchersPerConnectionMax, `all waits complete, not only ${events}`);
  client.close();
  return `${events} waits completed by one write within ${Math.round(nowMs() - startMs)} ms; ${excess} more: "${last[0]}"`;
}

async function sendPartialFrames(address: string): Promise<string> {
  const partialFrame = Buffer.alloc(limits.frameBytesMax, 0x61);
  partialFrame.writeInt32BE(limits.frameBytesMax);
  const all = Array.from({ length: 100 }, () => new RawConnection(address));
  for (const connection of all) connection.socket.write(partialFrame);
  const isDone = () => all.every(({ closed, socket }) => closed || socket.writableLength === 0);
  await until('all partial frames to be sent or their connections closed', 60_000, () =>
    isDone() ? true : null,
  );
  await pause(200);
  const ended = all.filter(({ closed }) => closed).length;
  expect(ended > 0, 'the node closes some of the connections');
  for (const { socket } of all) socket.destroy();
  return `100 partial frames of 8 MiB; the node closed ${ended} of the connections`;
}

async function floodConnections(address: string, reporter: Reporter): Promise<string> {
  const excess = 100;
  const all: RawConnection[] = [];
  const refusedBySystem = () => all.some(({ socket }) => socket.errored !== null);
  for (let n = 0; n < connectionsMax && !refusedBySystem(); n++) {
    all.push(new RawConnection(address));
    if (n % 200 === 199) {
      const last = all.slice(-200);
      const isOpen = () => last.every(({ socket }) => !socket.connecting);
      await until('connections to open', 30_000, () => (isOpen() ? true : null));
    }
  }
  if (refusedBySystem()) reporter.log(`this system opens no more than ${all.length} connections`);
  const self = Buffer.from('000000021014', 'hex');
  for (const { socket } of all) socket.write(self);
  const answered = () => all.filter(({ bytes }) => bytes > 0).length;
  // The drill's own clients may occupy a few connection slots.
  const due = all.length - 20;
  await until('a response on every connection', 60_000, () => (answered() >= due ? true : null));
  const more = Array.from({ length: excess }, () => new RawConnection(address));
  for (const { socket } of more) socket.write(self);
  // The node accepts a few extra connections because they come from its own machine.
  const closed = () => more.filter((connection) => connection.closed).length;
  await until('the excess connections to be closed', 30_000, () =>
    closed() >= excess - limits.localConnectionsReserve ? true : null,
  );
  const open = answered();
  for (const { socket } of [...all, ...more]) socket.destroy();
  await until('the node to accept new connections', 30_000, async () => {
    const client = await DoozerClient.connect(address);
    await client.request({ verb: verbs.rev }).finally(() => client.close());
    return true;
  });
  return `${open} of ${all.length} concurrent connections served, ${closed()} of ${excess} more closed`;
}
