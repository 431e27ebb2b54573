import { expect, test } from 'vitest';
import { type RawData, WebSocket } from 'ws';
import { limits } from '../../../../src/base/index.ts';
import {
  type ClientHello,
  decodeReplies,
  decodeRequests,
  decodeServerHello,
  encodeClientHello,
  encodeRequests,
  type NativeReply,
  type NativeRequest,
  nativeProtocol,
  type ServerHello,
} from '../../../../src/protocol/native/index.ts';
import { until } from '../../../support/until.ts';
import { describe, request, set } from '../rpc/support/native.ts';
import { ServedNode } from './support/served.ts';

/** A native client that records its replies. */
class Client {
  readonly socket: WebSocket;
  readonly replies: NativeReply[] = [];
  /** The number of WebSocket messages in which the replies arrived. */
  messages = 0;
  hello: ServerHello | null = null;
  closing: string | null = null;

  constructor(served: ServedNode) {
    this.socket = new WebSocket(`ws://${served.listener.address()}/client`, {
      perMessageDeflate: false,
    });
    this.socket.on('message', (data: RawData) => {
      const bytes = data as Buffer;
      if (this.hello === null) {
        this.hello = decodeServerHello(bytes);
        return;
      }
      this.messages += 1;
      this.replies.push(...decodeReplies(bytes));
    });
    this.socket.on('close', (code, reason) => {
      this.closing = `${code} ${reason.toString()}`;
    });
    this.socket.on('error', () => {});
  }

  static async greet(served: ServedNode, hello: Partial<ClientHello> = {}): Promise<Client> {
    const client = new Client(served);
    await new Promise((resolve) => client.socket.once('open', resolve));
    const usual = {
      version: nativeProtocol.newest,
      clusterName: 'test',
      secret: '',
      client: 'test',
    };
    client.socket.send(encodeClientHello({ ...usual, ...hello }));
    await until(() => client.hello !== null);
    return client;
  }

  ask(...requests: NativeRequest[]): void {
    this.socket.send(encodeRequests(requests));
  }

  async got(count: number): Promise<string[]> {
    await until(() => this.replies.length >= count || this.closing !== null);
    return this.replies.map(describe);
  }
}

const get = (tag: number, path: string) => request('get', { tag, path });

test('exchanges hellos, then requests and replies', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  expect(client.hello).toMatchObject({
    kind: 'welcome',
    version: nativeProtocol.newest,
    clusterName: 'test',
    nodeId: served.node.id,
    members: [{ address: '127.0.0.1:8046' }, { address: '127.0.0.1:8047' }],
  });
  client.ask(set(1, '/a', 'x'), get(2, '/a'), request('ping', { tag: 3 }));
  expect(await client.got(3)).toEqual(['1 revision 1', '2 value @1 rev=1 "x"', '3 pong']);
  // Requests that are handled in one time slice are answered in one message. On a busy machine a slice may end early.
  const messageCounts = [];
  for (let round = 1; round <= 10; round++) {
    const before = client.messages;
    client.ask(...[1, 2, 3].map((tag) => request('ping', { tag })));
    await client.got(3 + 3 * round);
    messageCounts.push(client.messages - before);
  }
  expect(Math.min(...messageCounts)).toBe(1);
});

test('an unsent page stays intact while other pages are encoded', async () => {
  const served = await ServedNode.open();
  const [slow, fast] = [await Client.greet(served), await Client.greet(served)];
  const bodies = ['a', 'b'].map((letter) => letter.repeat(400_000));
  fast.ask(set(1, '/a/x', bodies[0]), set(2, '/b/x', bodies[1]));
  await fast.got(2);
  // More than the kernel's socket buffers take.
  const pageCount = 40;
  slow.socket.pause();
  for (let tag = 1; tag <= pageCount; tag++) {
    slow.ask(request('walk', { tag, glob: '/a/**' }));
    fast.ask(request('walk', { tag, glob: '/b/**' }));
    await until(() => fast.replies.length === 2 + tag);
  }
  slow.socket.resume();
  await until(() => slow.replies.length === pageCount);
  const countIntact = (replies, body) =>
    replies.filter(({ files }) => Buffer.from(body).equals(files[0].body)).length;
  expect(countIntact(slow.replies, bodies[0])).toBe(pageCount);
  expect(countIntact(fast.replies.slice(2), bodies[1])).toBe(pageCount);
});

test('rejects a hello with the reason and closes the connection', async () => {
  const served = await ServedNode.open({ secrets: { rw: 'w', ro: '' } });
  const foreignClient = await Client.greet(served, { clusterName: 'prod' });
  expect(foreignClient.hello).toMatchObject({ kind: 'refused', code: 'ERR_WRONG_CLUSTER' });
  await until(() => foreignClient.closing !== null);
  expect(foreignClient.closing).toBe('1008 This is cluster "test", not "prod"');
  const guesser = await Client.greet(served, { secret: 'guess' });
  expect(guesser.hello).toMatchObject({ kind: 'refused', code: 'ERR_ACCESS_DENIED' });
  await until(() => served.listener.connectionCount === 0);
});

test('garbage, text messages and requests before the hello close only their own connection', async () => {
  const served = await ServedNode.open();
  const sent: readonly (readonly [Buffer | string, string])[] = [
    [Buffer.from('garbage'), '1002'],
    [Buffer.from(encodeRequests([get(1, '/a')])), '1002'],
    [Buffer.alloc(0), '1002'],
    ['hello', '1003'],
  ];
  for (const [bytes, code] of sent) {
    const client = new Client(served);
    await new Promise((resolve) => client.socket.once('open', resolve));
    client.socket.send(bytes);
    await until(() => client.closing !== null);
    expect(client.closing?.slice(0, 4)).toBe(code);
  }
  const late = await Client.greet(served);
  late.socket.send(Buffer.from('c1', 'hex'));
  await until(() => late.closing !== null);
  expect(late.closing).toMatch(/^1002 Cannot read a request/);
  const fine = await Client.greet(served);
  fine.ask(request('ping'));
  expect(await fine.got(1)).toEqual(['1 pong']);
});

test('closes the connection if a message exceeds the frame limit', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  client.socket.send(Buffer.alloc(12 * 1024 * 1024 + 1));
  await until(() => client.closing !== null);
  expect(client.closing).toMatch(/^1009/);
});

test('streams the events of a watch, and cancels it when the connection closes', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  client.ask(request('watch', { glob: '/**', credits: 1000 }));
  await until(() => served.node.watches.size === 1);
  served.node.set('/a', 'x');
  served.node.set('/b', 'y');
  expect(await client.got(2)).toEqual([
    '1 events set /a@1 progress=1',
    '1 events set /b@2 progress=2',
  ]);
  expect(client.messages).toBe(1);
  client.socket.terminate();
  await until(() => served.node.watches.size === 0);
});

test('a slow reader receives every event from the history, without gaps or duplicates', async () => {
  const served = await ServedNode.open({ clientBudget: { responses: 128 * 1024 } });
  const client = await Client.greet(served);
  client.ask(request('watch', { glob: '/a', credits: 1_000_000 }));
  await until(() => served.node.watches.size === 1);
  client.socket.pause();
  // Write until the kernel buffers on both sides are full, whatever their size.
  let count = 0;
  for (; served.node.watches.size > 0; count++) {
    served.node.set('/a', 'x'.repeat(50_000));
    await new Promise((resolve) => setImmediate(resolve));
  }
  // From here on, the server stores only the position of the paused watch.
  for (let i = 0; i < 20; i++, count++) served.node.set('/a', 'later');
  client.socket.resume();
  const revisions = () =>
    client.replies.flatMap((reply) =>
      reply.kind === 'events' ? reply.events.map((event) => event.revision) : [],
    );
  await until(() => revisions().length >= count || client.closing !== null);
  expect(revisions()).toEqual(Array.from({ length: count }, (_, i) => i + 1));
  await until(() => served.node.watches.size === 1);
});

test('applies backpressure above the in-flight limit, and responds to every request', async () => {
  const served = await ServedNode.open({ limits: { requestsPerConnectionMax: 8 } });
  const client = await Client.greet(served);
  served.node.holdsReads = true;
  const count = 100;
  for (let tag = 0; tag < count; tag += 5) {
    client.ask(...Array.from({ length: 5 }, (_, i) => get(tag + i, '/none')));
  }
  while (client.replies.length < count) {
    await until(() => served.node.heldReads.length > 0 || client.replies.length === count);
    expect(served.node.heldReads.length).toBeLessThanOrEqual(8);
    served.node.releaseReads();
  }
  expect(client.replies.map((reply) => reply.tag)).toEqual(
    Array.from({ length: count }, (_, i) => i),
  );
});

test('stop() completes in-flight requests and notifies the client', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  served.node.holdsReads = true;
  client.ask(get(1, '/a'), request('watch', { tag: 2, glob: '/**', credits: 9 }));
  await until(() => served.node.heldReads.length === 1 && served.node.watches.size === 1);
  const stopped = served.listener.stop();
  served.node.releaseReads();
  await stopped;
  await until(() => client.closing !== null);
  expect(client.replies.map(describe)).toEqual([
    '1 value @0 rev=0 ""',
    // Tag 0 belongs to no request. It means that the remaining requests were not accepted.
    '0 ERR_STOPPED',
  ]);
  expect(client.closing).toBe('1001 the node is shutting down');
  expect(served.node.watches.size).toBe(0);
});

test('stop() accepts no new requests, and confirms this to the client', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  const stopped = served.listener.stop();
  client.ask(set(1, '/a', 'x'));
  await stopped;
  await until(() => client.closing !== null);
  expect(client.replies.map(({ tag }) => tag)).toEqual([0]);
  expect(served.node.proposed).toEqual([]);
});

test('stop() does not report an outcome for a write that it abandoned @slow', async () => {
  const served = await ServedNode.open();
  const client = await Client.greet(served);
  served.node.holdsWrites = true;
  client.ask(set(1, '/a', 'x'));
  await until(() => served.node.proposed.length === 1);
  await served.listener.stop();
  await until(() => client.closing !== null);
  expect(client.replies).toEqual([]);
});

test('decodes a large message one request at a time, and rejects oversized lists by their length', async () => {
  const served = await ServedNode.open();
  served.node.found();
  const client = await Client.greet(served);
  const ifTrue = Array.from({ length: 100_000 }, () => ({ kind: 'get', path: '/a' }));
  const leases = Array.from({ length: 50_000 }, (_, i) => i + 1);
  const bytes = encodeRequests([
    request('transact', { tag: 1, compares: [], ifTrue, ifFalse: [] }),
    request('keepAlive', { tag: 2, leases, renew: true }),
    request('ping', { tag: 3 }),
  ]);
  client.socket.send(bytes);
  await client.got(3);
  expect(client.replies).toMatchObject([
    { code: 'ERR_TOO_LARGE', detail: expect.stringContaining('100000 compares and operations') },
    { code: 'ERR_TOO_LARGE', detail: expect.stringContaining('50000 leases') },
    { kind: 'pong' },
  ]);
  const [decoded] = decodeRequests(bytes);
  expect(Object.keys(decoded.ifTrue)).toHaveLength(limits.requestItemsMax);
  client.socket.send(Buffer.concat([bytes, Buffer.from([0])]));
  await until(() => client.closing !== null);
  expect(client.closing).toMatch(/^1002 .*1 trailing bytes/);
});
