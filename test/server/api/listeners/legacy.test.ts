import { expect, test } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import { encodeDoozerRequest } from '../../../../src/protocol/legacy/index.ts';
import { ConnectionLimiter } from '../../../../src/server/api/listeners/index.ts';
import { until } from '../../../support/until.ts';
import { type RequestFields, request } from '../rpc/support/doozer.ts';
import { ServedNode } from './support/served.ts';

const frame = (verb: Parameters<typeof request>[0], req: RequestFields): Uint8Array =>
  encodeDoozerRequest(request(verb, req));

test('parses requests that are split at any byte', async () => {
  const served = await ServedNode.open();
  const bytes = Buffer.concat([
    frame('SET', { tag: 1, path: '/a', value: 'x', rev: -1 }),
    frame('GET', { tag: 2, path: '/a', rev: 1 }),
    frame('SELF', { tag: 3 }),
  ]);
  for (let cut = 1; cut < bytes.length; cut++) {
    const client = await served.dial();
    client.write(bytes.subarray(0, cut));
    // A round trip on another connection ensures that the first chunk was read separately.
    const other = await served.dial();
    other.write(frame('SELF', {}));
    await other.got(1);
    client.write(bytes.subarray(cut));
    expect(await client.got(3), `split at ${cut}`).toHaveLength(3);
    expect(client.answers[1]).toBe('tag=2 rev=1 value="x"');
    client.socket.destroy();
    other.socket.destroy();
  }
});

test('responses of one event loop iteration share a write', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  served.node.holdsReads = true;
  const count = 1000;
  client.write(
    Buffer.concat(Array.from({ length: count }, (_, tag) => frame('GET', { tag, path: '/none' }))),
  );
  await until(() => served.node.heldReads.length === count);
  served.node.releaseReads();
  const answers = await client.got(count);
  expect(answers).toEqual(Array.from({ length: count }, (_, tag) => `tag=${tag} rev=0 value=""`));
  // Reads run in time slices, so the number of iterations depends on the machine.
  expect(client.chunks.length).toBeLessThan(count / 4);
});

test('responds exactly once to each of 1,000 pipelined requests of all kinds', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  const kinds = [
    (tag: number) => frame('SELF', { tag }),
    (tag: number) => frame('SET', { tag, path: `/n/${tag}`, value: 'v', rev: 0 }),
    (tag: number) => frame('GET', { tag, path: '/none' }),
    (tag: number) => frame('REV', { tag }),
    (tag: number) => frame('WAIT', { tag, path: '/n/*', rev: 1 }),
  ];
  for (let tag = 0; tag < 1000; tag++) client.write(kinds[tag % kinds.length]?.(tag) as Uint8Array);
  await client.got(1000);
  const tags = client.responses.map((response) => response.tag ?? -1).sort((a, b) => a - b);
  expect(tags).toEqual(Array.from({ length: 1000 }, (_, tag) => tag));
  expect(client.answers.filter((answer) => answer.includes('OTHER'))).toEqual([]);
});

test('random bytes at worst close their own connection', async () => {
  const served = await ServedNode.open();
  let seed = 7;
  for (let round = 0; round < 200; round++) {
    const client = await served.dial();
    const bytes = Buffer.alloc(64);
    for (let i = 0; i < bytes.length; i++) {
      seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
      bytes[i] = seed >>> 16;
    }
    // A valid length, so that the body is parsed.
    bytes.writeInt32BE(60, 0);
    client.write(bytes);
    client.write(frame('SELF', { tag: 1 }));
    await client.until(() => client.closed || client.responses.length > 0);
    client.socket.destroy();
  }
});

test('cancels the WAITs of a closed connection, and keeps an idle connection open', async () => {
  const served = await ServedNode.open();
  const silent = await served.dial();
  const client = await served.dial();
  for (let tag = 0; tag < 50; tag++) client.write(frame('WAIT', { tag, path: '/never', rev: 1 }));
  await until(() => served.node.watches.size === 50);
  client.socket.destroy();
  await until(() => served.node.watches.size === 0);
  expect(silent.closed).toBe(false);
  silent.write(frame('SELF', { tag: 1 }));
  await silent.got(1);
});

test('responds to a client that half-closes, and then closes without waiting for its WAITs', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  served.node.holdsReads = true;
  client.write(frame('WAIT', { tag: 1, path: '/never', rev: 1 }));
  client.write(frame('REV', { tag: 2 }));
  client.write(frame('GET', { tag: 3, path: '/none' }));
  client.socket.end();
  await until(() => served.node.heldReads.length === 2);
  // A round trip on another connection ensures that the server has seen the half-close.
  const other = await served.dial();
  other.write(frame('SELF', {}));
  await other.got(1);
  served.node.releaseReads();
  await client.until(() => client.closed);
  expect(client.answers).toEqual(['tag=2 rev=0', 'tag=3 rev=0 value=""']);
  expect(served.node.watches.size).toBe(0);
});

test('closes a half-closed connection once its WAIT finds no match in the history', async () => {
  const served = await ServedNode.open({ limits: { scanSliceSteps: 20 } });
  for (let i = 0; i < 16 * limits.catchUpRevisions; i++) served.node.set('/busy', '');
  const client = await served.dial();
  client.socket.end(frame('WAIT', { tag: 1, path: '/never*', rev: 1 }));
  await client.until(() => client.closed);
  expect(client.answers).toEqual([]);
  expect(served.node.watches.size).toBe(0);
});

test('stops reading from a connection at the in-flight limit, until responses are sent', async () => {
  const served = await ServedNode.open({ limits: { requestsPerConnectionMax: 10 } });
  const client = await served.dial();
  served.node.holdsReads = true;
  const count = 95;
  client.write(
    Buffer.concat(Array.from({ length: count }, (_, tag) => frame('GET', { tag, path: '/none' }))),
  );
  for (let answered = 0; answered < count; answered += 10) {
    const expected = Math.min(10, count - answered);
    await until(() => served.node.heldReads.length === expected);
    // Another connection is served meanwhile.
    const other = await served.dial();
    other.write(frame('SELF', {}));
    await other.got(1);
    expect(served.node.heldReads.length).toBe(expected);
    served.node.releaseReads();
  }
  await client.got(count);
  const tags = client.responses.map((response) => response.tag);
  expect(tags).toEqual(Array.from({ length: count }, (_, tag) => tag));
});

test('sends all responses to a client that reads late, with bounded memory @slow', async () => {
  const served = await ServedNode.open({ clientBudget: { responses: 512 * 1024 } });
  const size = 100_000;
  served.node.set('/big', 'x'.repeat(size));
  const client = await served.dial();
  client.socket.pause();
  const count = 300;
  let taken = 0;
  const read = served.node.read.bind(served.node);
  served.node.read = (waiter) => {
    taken += 1;
    read(waiter);
  };
  for (let tag = 0; tag < count; tag++) client.write(frame('GET', { tag, path: '/big' }));
  // About 4 KiB of requests produce 30 MB of responses, of which only 256 KiB are buffered as
  // bytes.
  await until(() => taken > 0);
  client.socket.resume();
  await client.got(count);
  expect(client.closed).toBe(false);
  expect(client.bytes.length).toBeGreaterThan(count * size);
});

test('keeps only the revisions of the events that a client does not read @slow', async () => {
  const responses = 1024 * 1024;
  const served = await ServedNode.open({ clientBudget: { responses } });
  const client = await served.dial();
  client.socket.pause();
  const count = 400;
  for (let tag = 1; tag <= count; tag++) {
    client.write(frame('WAIT', { tag, path: '/a', rev: tag }));
  }
  await until(() => served.node.watches.size === count);
  // 20 MB of events, more than the kernel can buffer.
  for (let i = 0; i < count; i++) {
    served.node.set('/a', 'x'.repeat(50_000));
    await new Promise((resolve) => setImmediate(resolve));
    expect(served.server.memory.pools.responses.usedBytes).toBeLessThan(responses);
  }
  client.socket.resume();
  await client.until(() => client.closed || client.responses.length === count);
  expect(client.responses.filter(({ tag, rev }) => tag === rev)).toHaveLength(count);
});

test('stop() completes in-flight requests, accepts no new ones and cancels WAITs', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  served.node.holdsReads = true;
  client.write(frame('GET', { tag: 1, path: '/a' }));
  client.write(frame('WAIT', { tag: 2, path: '/a', rev: 1 }));
  await until(() => served.node.heldReads.length === 1 && served.node.watches.size === 1);
  const stopped = served.listener.stop();
  client.write(frame('SELF', { tag: 3 }));
  await expect(served.dial()).rejects.toThrow('ECONNREFUSED');
  served.node.releaseReads();
  await stopped;
  await client.until(() => client.closed);
  expect(client.answers).toEqual(['tag=1 rev=0 value=""']);
  expect(served.node.watches.size).toBe(0);
  await served.listener.stop();
});

test('rejects connections over the limit with a reason, and keeps existing ones', async () => {
  const alarms = new Alarms();
  const served = await ServedNode.open({
    limiter: new ConnectionLimiter({ connectionsMax: 2, alarms }),
  });
  const [first, second] = [await served.dial(), await served.dial()];
  first.write(frame('SELF', { tag: 1 }));
  second.write(frame('SELF', { tag: 1 }));
  await first.got(1);
  await second.got(1);
  const third = await served.dial('127.0.0.2');
  third.write(frame('SELF', { tag: 1 }));
  await third.until(() => third.closed);
  expect(third.answers).toEqual([
    'tag=1 OTHER "This node has 2 connections and takes no more; raise --max-connections"',
  ]);
  expect(alarms.active).toMatchObject([{ name: 'connections-full' }]);
  // An operator on the node's own machine is still admitted.
  const operator = await served.dial();
  operator.write(frame('SELF', { tag: 1 }));
  expect(await operator.got(1)).not.toEqual(third.answers);
  for (const { socket } of [first, operator]) socket.destroy();
  await until(() => served.listener.connectionCount === 1);
  expect(alarms.active).toEqual([]);
  const fourth = await served.dial();
  fourth.write(frame('SELF', { tag: 1 }));
  expect(await fourth.got(1)).toHaveLength(1);
});
