import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer as createTcpServer, connect as dialTcp } from 'node:net';
import { describe, expect, test } from 'vitest';
import { WebSocket } from 'ws';
import { bootNumber, limits } from '../../../../src/base/index.ts';
import { encodePeerHello, encodePeerProof } from '../../../../src/protocol/index.ts';
import type { PeerTransportOptions } from '../../../../src/server/peer/websocket/index.ts';
import { peerUrlPath } from '../../../../src/server/peer/websocket/index.ts';
import { until } from '../../../support/until.ts';
import {
  frameOf,
  largeFrame,
  lineageOf,
  nodeA,
  nodeB,
  nodeC,
  peersOf,
  realClock,
  TestPeer,
} from './support.ts';

const startPeer = (id: TestPeer['id'], options: Partial<PeerTransportOptions> = {}, port = 0) =>
  new TestPeer(id, options).start(port);

const linked = (from: TestPeer, to: TestPeer) => from.links.connectedPeers().includes(to.id);

/** Starts two nodes that have dialled each other. */
async function pair(
  optionsA: Partial<PeerTransportOptions> = {},
  optionsB: Partial<PeerTransportOptions> = {},
) {
  const [a, b] = [await startPeer(nodeA, optionsA), await startPeer(nodeB, optionsB)];
  a.links.setPeers(peersOf(a, b));
  b.links.setPeers(peersOf(a, b));
  // Both links are up at both ends once each node has logged it twice.
  const countLinkUps = (s: TestPeer) => s.log.filter((line) => line.startsWith('link up')).length;
  await until(() => countLinkUps(a) === 2 && countLinkUps(b) === 2);
  return { a, b };
}

describe('frames', () => {
  test('arrive whole, in order, with the boot number of their sender', async () => {
    const { a, b } = await pair({ boot: bootNumber(7) });
    for (let n = 0; n < 1000; n++) a.links.send(nodeB, frameOf(n));
    b.links.send(nodeA, frameOf(5000));
    await until(() => b.heard.length === 1000 && a.heard.length === 1);
    expect(b.numbers).toEqual(Array.from({ length: 1000 }, (_, n) => n));
    expect(b.heard[0]).toEqual({ from: nodeA, boot: 7, frame: frameOf(0) });
    expect(a.numbers).toEqual([5000]);
    expect(a.links.counts()).toMatchObject({
      framesSent: 1000,
      framesReceived: 1,
      framesDropped: 0,
    });
  });

  test('arrive at the maximum chunk size, as plain Uint8Arrays', async () => {
    const { a, b } = await pair();
    a.links.send(nodeB, largeFrame(limits.snapshotChunkBytesMax));
    await until(() => b.heard.length === 1);
    const message = b.heard[0]?.frame.nodeMessages[0];
    if (message?.kind !== 'snapshotPiece') throw new Error('expected a snapshot chunk');
    expect(message.bytes.length).toBe(limits.snapshotChunkBytesMax);
    expect(message.bytes.constructor).toBe(Uint8Array);
  });

  test('are split between messages if they exceed the size limit', async () => {
    const { a, b } = await pair();
    const nodeMessages = Array.from(
      { length: 40 },
      () => largeFrame(limits.snapshotChunkBytesMax).nodeMessages,
    ).flat();
    a.links.send(nodeB, { messages: [], nodeMessages });
    await until(() => b.heard.flatMap(({ frame }) => frame.nodeMessages).length === 40);
    expect(b.heard.length).toBe(40);
    expect(a.links.counts().framesDropped).toBe(0);
  });

  test('to an unconnected peer are dropped and counted', async () => {
    const a = await startPeer(nodeA);
    a.links.send(nodeC, frameOf(1));
    expect(a.links.counts().framesDropped).toBe(1);
    expect(a.links.unsentBytes(nodeC)).toBe(0);
  });

  test('are dropped while the send buffer is full, and flow again once it drains', async () => {
    const { a, b } = await pair({ unsentPeerBytesMax: 1024 * 1024 });
    const size = limits.snapshotChunkBytesMax;
    // Send everything in one event loop iteration, so that the kernel takes some and the rest stays
    // buffered.
    for (let n = 0; n < 200; n++) a.links.send(nodeB, largeFrame(size));
    const { framesDropped, framesSent } = a.links.counts();
    expect(framesDropped).toBeGreaterThan(0);
    expect(framesDropped + framesSent).toBe(200);
    expect(a.links.unsentBytes(nodeB)).toBeGreaterThan(0);
    expect(a.links.unsentBytes(nodeB)).toBeLessThan(1024 * 1024 + 2 * size);
    await until(() => a.links.unsentBytes(nodeB) === 0);
    a.links.send(nodeB, frameOf(1));
    await until(() => b.numbers.includes(1));
    expect(b.heard.length).toBe(framesSent + 1);
  });
});

describe('links', () => {
  test('replies to a non-member on the link that it opened', async () => {
    const [a, b] = [await startPeer(nodeA), await startPeer(nodeB)];
    a.links.setPeers(peersOf(b));
    await until(() => linked(a, b) && linked(b, a));
    a.links.send(nodeB, frameOf(1));
    await until(() => b.heard.length === 1);
    b.links.send(nodeA, frameOf(2));
    await until(() => a.heard.length === 1);
    expect(a.numbers).toEqual([2]);
  });

  test('connects to a peer that starts later', async () => {
    const b = await startPeer(nodeB);
    await b.stop();
    const a = await startPeer(nodeA);
    a.links.setPeers(peersOf(b));
    await until(() => a.closed.includes(nodeB));
    const again = await startPeer(nodeB, {}, b.port);
    await until(() => linked(a, again));
    a.links.send(nodeB, frameOf(3));
    await until(() => again.numbers.includes(3));
  });

  test('detects a killed peer immediately, and reconnects when it restarts', async () => {
    const { a, b } = await pair();
    await b.die();
    await until(() => a.closed.length > 0);
    expect(a.closed[0]).toBe(nodeB);
    await b.links.stop();
    const again = await startPeer(nodeB, { boot: bootNumber(2) }, b.port);
    again.links.setPeers(peersOf(a));
    await until(() => linked(a, again) && linked(again, a));
    a.links.send(nodeB, frameOf(1));
    again.links.send(nodeA, frameOf(2));
    await until(() => again.numbers.includes(1) && a.numbers.includes(2));
    expect(a.heard[0]?.boot).toBe(2);
  });

  test('reports a broken link and redials', async () => {
    const { a, b } = await pair();
    b.cutInbound();
    await until(() => a.closed.includes(nodeB) && b.closed.includes(nodeA));
    await until(() => linked(a, b) && linked(b, a));
    a.links.send(nodeB, frameOf(9));
    await until(() => b.numbers.includes(9));
  });

  test('reports a peer that stops gracefully like one that was killed', async () => {
    const { a, b } = await pair();
    await b.links.stop();
    await until(() => a.closed.includes(nodeB));
    expect(a.log.join('\n')).toContain('closed by peer: stopping');
  });

  test('follows a peer to a new address without reporting the old link as failed', async () => {
    const { a, b } = await pair();
    const moved = await startPeer(nodeB, { boot: bootNumber(2) });
    a.links.setPeers(peersOf(a, moved));
    await until(() => moved.connections === 1 && linked(moved, a));
    // This end may be up slightly later than the other, and frames sent before then may be lost.
    await until(() => {
      a.links.send(nodeB, frameOf(4));
      return moved.numbers.includes(4);
    });
    a.links.send(nodeB, frameOf(5));
    await until(() => moved.numbers.includes(5));
    expect(b.numbers).not.toContain(5);
    expect(b.closed).toEqual([]);
  });

  test('stops dialling a removed peer, and neither end reports a failure', async () => {
    const [a, b] = [await startPeer(nodeA), await startPeer(nodeB)];
    a.links.setPeers(peersOf(b));
    await until(() => linked(b, a));
    a.links.setPeers(new Map());
    await until(() => b.connections === 0 && !linked(b, a));
    expect([a.closed, b.closed]).toEqual([[], []]);
    expect(linked(a, b)).toBe(false);
  });

  test('keeps one link to a peer that has two host names, while redialling another peer that is missing', async () => {
    const b = await startPeer(nodeB);
    const getExtraAddresses = () => [`localhost:${b.port}`];
    const a = await startPeer(nodeA, { getExtraAddresses, peerIdleMs: 20 });
    const countLinkUps = () => b.log.filter((line) => line.startsWith('link up')).length;
    a.links.setPeers(new Map([...peersOf(b), [nodeC, '127.0.0.1:1']]));
    await until(() => countLinkUps() === 2 && linked(a, b));
    // The missing peer is redialled repeatedly; the second name must not be.
    const tries = () => a.closed.filter((id) => id === nodeC).length;
    await until(() => tries() > 3);
    expect([countLinkUps(), a.closed.includes(nodeB), linked(a, b)]).toEqual([2, false, true]);
  });

  test('a node does not dial itself', async () => {
    const a = await startPeer(nodeA);
    a.links.setPeers(peersOf(a));
    expect(a.links.connectedPeers()).toEqual([]);
    expect(a.connections).toBe(0);
  });

  test('logs an invalid address once, and connects when it is corrected', async () => {
    const [a, b] = [await startPeer(nodeA), await startPeer(nodeB)];
    a.links.setPeers(new Map([[nodeB, 'no address']]));
    await until(() => a.log.length > 0);
    expect(a.log[0]).toContain('\\"no address\\" is not a valid address');
    a.links.setPeers(peersOf(b));
    await until(() => linked(a, b));
  });

  test('heartbeats keep an idle link open', async () => {
    const { a, b } = await pair({ peerIdleMs: 5 }, { peerIdleMs: 5 });
    let heartbeats = 0;
    const timer = setInterval(() => heartbeats++, 5);
    await until(() => heartbeats > limits.peerIdleIntervalsMax * 3);
    clearInterval(timer);
    expect([a.closed, b.closed]).toEqual([[], []]);
  });

  test('closes a link after the maximum number of missed heartbeats', async () => {
    const a = await startPeer(nodeA, { peerIdleMs: 5 });
    // This peer sends its hello and then never responds, not even to pings.
    const socket = new WebSocket(`ws://${a.address}${peerUrlPath}`, { autoPong: false });
    socket.on('open', () => greetAsC(socket));
    await until(() => a.closed.includes(nodeC));
    expect(a.log.join('\n')).toContain('no response to 3 heartbeats');
    socket.terminate();
  });

  test('closes the link to an earlier boot of a peer when a later boot connects', async () => {
    const { a, b } = await pair();
    const newer = await startPeer(nodeB, { boot: bootNumber(2) });
    newer.links.setPeers(peersOf(a));
    await until(() => a.log.join().includes('peer has restarted (boot 2)'));
    await until(() => b.log.join().includes('link down'));
  });

  test('redials a dead peer with jittered backoff that doubles up to two seconds', async () => {
    const delays: number[] = [];
    const clock = {
      ...realClock,
      after: (ms: number, then: () => void) => {
        // The heartbeat and hello timers use the longer delays configured below.
        if (ms > 2 * limits.peerRedialMsMax) return realClock.after(ms, then);
        delays.push(ms);
        return realClock.after(0, then);
      },
    };
    const gone = await startPeer(nodeB);
    await gone.stop();
    const a = await startPeer(nodeA, { clock, peerIdleMs: 5000, peerHelloTimeoutMs: 6000 });
    a.links.setPeers(peersOf(gone));
    await until(() => delays.length >= 12);
    delays.slice(0, 12).forEach((pause, i) => {
      const max = Math.min(limits.peerRedialMsMax, limits.peerRedialMsMin * 2 ** i);
      expect(pause).toBeGreaterThanOrEqual(max / 2);
      expect(pause).toBeLessThanOrEqual(max);
    });
    expect(new Set(delays.slice(6, 12)).size).toBeGreaterThan(1);
    // A repeated failure is logged once.
    expect(a.log.length).toBe(1);
  });

  test('rejects connections beyond the limit before the handshake @slow', async () => {
    // The first sockets must not time out while the last ones connect.
    const a = await startPeer(nodeA, { peerHelloTimeoutMs: 600_000 });
    const sockets = Array.from({ length: limits.peerLinksMax }, () => {
      return new WebSocket(`ws://${a.address}${peerUrlPath}`);
    });
    await Promise.all(sockets.map((socket) => once(socket, 'open')));
    const late = new WebSocket(`ws://${a.address}${peerUrlPath}`);
    const [error] = await once(late, 'error').catch((thrown) => [thrown]);
    expect(String(error)).toContain('503');
    for (const socket of sockets) socket.terminate();
    await until(() => a.connections === 0);
    const next = new WebSocket(`ws://${a.address}${peerUrlPath}`);
    await once(next, 'open');
    next.terminate();
  });

  test('a second link from a peer replaces its first', async () => {
    const a = await startPeer(nodeA);
    const open = async () => {
      const socket = new WebSocket(`ws://${a.address}${peerUrlPath}`);
      await once(socket, 'open');
      greetAsC(socket);
      await once(socket, 'message');
      return socket;
    };
    const first = await open();
    const gone = once(first, 'close');
    const second = await open();
    const [code] = await gone;
    expect(code).toBe(4002);
    // Closing the first link must not close the second.
    await until(() => a.connections === 1);
    const message = once(second, 'message');
    a.links.send(nodeC, frameOf(1));
    await message;
    expect(a.closed).toEqual([]);
    second.terminate();
    await until(() => a.closed.includes(nodeC));
  });
});

/** Sends the hello and the start report, which complete the handshake. */
function greetAsC(socket: WebSocket): void {
  socket.send(encodePeerHello(helloOfC));
  socket.send(new Uint8Array(0));
}

const helloOfC = {
  version: 12,
  oldestVersion: 12,
  lineage: null,
  clusterName: 'test',
  nodeId: nodeC,
  boot: bootNumber(1),
  address: 'nowhere:1',
  secretHash: new Uint8Array(0),
  nonce: new Uint8Array(0),
};

describe('hellos', () => {
  const one = lineageOf('CLUSTERAAAAAAAAA');
  const refusals: [string, Partial<PeerTransportOptions>, Partial<PeerTransportOptions>, string][] =
    [
      [
        'another cluster name',
        { clusterName: 'left' },
        { clusterName: 'right' },
        'cluster name: peer has \\"left\\", this node \\"right\\"',
      ],
      [
        'another cluster id',
        { lineage: () => one },
        { lineage: () => lineageOf('CLUSTERBBBBBBBBB') },
        'cluster id: peer has CLUSTERAAAAAAAAA, this node CLUSTERBBBBBBBBB',
      ],
      [
        'another epoch',
        { lineage: () => one },
        { lineage: () => lineageOf('CLUSTERAAAAAAAAA', 2) },
        `epoch: ${nodeA} has 1, ${nodeB} has 2; start ${nodeA} with an empty data directory`,
      ],
      ['another secret', { secret: 'a' }, { secret: 'b' }, 'secret: peer has a different secret'],
    ];
  const oneSided: [string, string, string][] = [
    ['a', '', 'secret: peer has one, this node has none'],
    ['', 'b', 'secret: peer has none, this node has one'],
  ];

  test.each(refusals)(
    'with %s are rejected and logged once at each end @slow',
    async (_, forA, forB, reason) => {
      const [a, b] = [await startPeer(nodeA, forA), await startPeer(nodeB, forB)];
      a.links.setPeers(peersOf(b));
      const tries = () => a.closed.length;
      await until(() => tries() >= 4);
      expect(a.links.connectedPeers()).toEqual([]);
      expect(b.links.connectedPeers()).toEqual([]);
      expect(b.closed).toEqual([]);
      expect(a.log).toEqual([expect.stringContaining(reason)]);
      expect(b.log).toEqual([expect.stringContaining(reason)]);
    },
  );

  test.each(oneSided)(
    'with the secrets "%s" and "%s" are rejected',
    async (mine, theirs, reason) => {
      const [a, b] = [
        await startPeer(nodeA, { secret: mine }),
        await startPeer(nodeB, { secret: theirs }),
      ];
      a.links.setPeers(peersOf(b));
      await until(() => a.closed.includes(nodeB) && b.log.length > 0);
      expect(b.log[0]).toContain(reason);
      expect([...a.links.connectedPeers(), ...b.links.connectedPeers()]).toEqual([]);
    },
  );

  test('and proofs cannot be replayed on another link', async () => {
    const { a, b } = await pair({ secret: 's' }, { secret: 's' });
    const captured: Buffer[] = [];
    const tap = createTcpServer((from) => {
      const onward = dialTcp(Number(b.port), '127.0.0.1');
      from.on('data', (bytes) => captured.push(bytes)).pipe(onward);
      onward.pipe(from);
      for (const socket of [from, onward]) socket.on('error', () => socket.destroy());
    }).listen(0, '127.0.0.1');
    await once(tap, 'listening');
    const { port } = tap.address() as AddressInfo;
    const c = await startPeer(nodeC, { secret: 's' });
    c.links.setPeers(new Map([[nodeB, `127.0.0.1:${port}`]]));
    await until(() => c.links.connectedPeers().includes(nodeB));
    expect(Buffer.concat(captured).includes(Buffer.from('dzq1'))).toBe(true);

    // Replay exactly the same bytes to the same node.
    const replayed = dialTcp(b.port, '127.0.0.1', () => replayed.write(Buffer.concat(captured)));
    const answers: Buffer[] = [];
    replayed.on('data', (bytes) => answers.push(bytes));
    await until(() => Buffer.concat(answers).includes('secret: peer has a different secret'));
    replayed.destroy();
    await until(() => b.log.some((line) => line.includes('secret: peer has a different secret')));
    expect(linked(a, b)).toBe(true);
    await c.links.stop();
    tap.close();
  });

  test('with wrong proofs are rejected after a delay, without blocking a peer at the same address @slow', async () => {
    const a = await startPeer(nodeA, { secret: 's' });
    const guess = async () => {
      const socket = new WebSocket(`ws://${a.address}${peerUrlPath}`);
      const heard: number[] = [];
      socket.on('error', () => {});
      socket.on('open', () => {
        const nonce = new Uint8Array(32);
        socket.send(encodePeerHello({ ...helloOfC, nonce }));
      });
      socket.on('message', () => {
        heard.push(1);
        socket.send(encodePeerProof(new Uint8Array(32)));
      });
      const [code] = await once(socket, 'close');
      return { code, heard: heard.length };
    };
    let answered = 0;
    const guesses = Array.from({ length: 32 }, async () => {
      const captured = await guess();
      answered++;
      return captured;
    });
    const b = await startPeer(nodeB, { secret: 's' });
    await until(() => answered > 0);
    b.links.setPeers(new Map([[nodeA, a.address]]));
    await until(() => linked(b, a));
    expect(await Promise.all(guesses)).toEqual(Array(32).fill({ code: 4001, heard: 1 }));
    expect(a.links.connectedPeers()).toEqual([nodeB]);
  });

  test('with equal secrets and lineages are accepted, as is an unknown lineage', async () => {
    let known: ReturnType<typeof lineageOf> | null = null;
    const { a, b } = await pair(
      { secret: 's', lineage: () => one },
      { secret: 's', lineage: () => known },
    );
    known = one;
    a.cutInbound();
    await until(() => b.closed.includes(nodeA) && linked(b, a));
    a.links.send(nodeB, frameOf(1));
    await until(() => b.numbers.includes(1));
  });

  test('from an unexpected node at the address are rejected', async () => {
    const [a, c] = [await startPeer(nodeA), await startPeer(nodeC)];
    a.links.setPeers(new Map([[nodeB, c.address]]));
    await until(() => a.closed.includes(nodeB));
    expect(a.log[0]).toContain(`node id: ${c.address} is ${nodeC}, not ${nodeB}`);
    expect(a.links.connectedPeers()).toEqual([]);
  });

  test('with the id of this node, from a copied data directory, are rejected', async () => {
    const [a, twin] = [await startPeer(nodeA), await startPeer(nodeA)];
    twin.links.setPeers(new Map([[nodeB, a.address]]));
    await until(() => a.log.length > 0);
    expect(a.log[0]).toContain('node id: peer has the same id as this node, NODEAAAAAAAAAAAA');
  });

  test('that time out close the link, at either end', async () => {
    const a = await startPeer(nodeA, { peerHelloTimeoutMs: 20 });
    const silent = new WebSocket(`ws://${a.address}${peerUrlPath}`);
    await once(silent, 'close');
    await until(() => a.log.length > 0);
    expect(a.log[0]).toContain('no hello within 20 ms');
    expect(a.closed).toEqual([]);

    const mute = createTcpServer(() => {}).listen(0, '127.0.0.1');
    await once(mute, 'listening');
    const { port } = mute.address() as AddressInfo;
    a.links.setPeers(new Map([[nodeB, `127.0.0.1:${port}`]]));
    await until(() => a.closed.length >= 2);
    expect(a.log.length).toBe(2);
    mute.close();
  });

  test('and frames that are malformed close the link', async () => {
    const a = await startPeer(nodeA);
    for (const first of [new Uint8Array([1, 2, 3]), 'text', encodePeerHello(helloOfC)]) {
      const socket = new WebSocket(`ws://${a.address}${peerUrlPath}`);
      await once(socket, 'open');
      socket.send(first);
      if (first instanceof Uint8Array && first.length > 3) {
        socket.send(new Uint8Array(0));
        await once(socket, 'message');
        socket.send(new Uint8Array([9, 9, 9]));
      }
      const [code] = await once(socket, 'close');
      expect(code).toBe(1002);
    }
    expect(a.heard).toEqual([]);
    // Only the connection that sent a valid hello is reported as a closed peer.
    await until(() => a.closed.length > 0);
    expect(a.closed).toEqual([nodeC]);
  });
});

describe('stop()', () => {
  test('closes links, stops dialling and timers, is idempotent, and rejects later connections', async () => {
    const { a, b } = await pair();
    a.links.send(nodeB, frameOf(1));
    await Promise.all([a.links.stop(), a.links.stop()]);
    await until(() => b.numbers.includes(1));
    expect(a.links.connectedPeers()).toEqual([]);
    expect(a.connections).toBe(0);
    a.links.send(nodeB, frameOf(2));
    a.links.setPeers(peersOf(b));
    const late = new WebSocket(`ws://${a.address}${peerUrlPath}`);
    late.on('error', () => {});
    await new Promise((resolve) => late.on('close', resolve));
    expect(a.closed).toEqual([]);
    expect(a.links.counts().framesDropped).toBe(1);
  });

  test('does not wait for a peer that has stopped reading', async () => {
    const a = await startPeer(nodeA);
    const socket = new WebSocket(`ws://${a.address}${peerUrlPath}`);
    await once(socket, 'open');
    greetAsC(socket);
    await once(socket, 'message');
    socket.pause();
    await a.links.stop();
    expect(a.connections).toBe(0);
    socket.terminate();
  });

  test('leaves no handle behind', async () => {
    const before = process.getActiveResourcesInfo().length;
    const { a, b } = await pair();
    a.links.setPeers(new Map([[nodeC, '127.0.0.1:1']]));
    await until(() => a.closed.includes(nodeC));
    await a.stop();
    await b.stop();
    await until(() => process.getActiveResourcesInfo().length <= before + 1);
  });
});
