// Tests that the simulated network is as harsh as a real one, and that members that moved
// reconnect.
import { describe, expect, test } from 'vitest';
import { createSimDial } from '../../sim/net/dial.ts';
import { SimLinks } from '../../sim/net/links.ts';
import { SimNet } from '../../sim/net/net.ts';
import { calmSettings } from '../../sim/net/network.ts';
import type { SimProcess } from '../../sim/process.ts';
import { type BootNumber, limits, type NodeId, noBytes } from '../../src/base/index.ts';
import type { Logger } from '../../src/io/interfaces/index.ts';
import type { PeerFrame } from '../../src/protocol/index.ts';
import { id } from './checkers-support.ts';
import { Stage } from './stage.ts';

const silent: Logger = {
  error: () => {},
  info: () => {},
  debug: () => {},
  child: () => silent,
};

/** How long a peer may be unresponsive before its link is closed. */
const quietMs = limits.peerIdleMs * limits.peerIdleIntervalsMax;

type Options = {
  readonly address?: string;
  readonly elsewhere?: string[];
  readonly clusterName?: string;
};

/** Nodes that consist only of peer links, named by letter: `a` listens on `a:1`. */
class Hosts extends Stage {
  readonly net = new SimNet(this.world);

  host(letter: string, options: Options = {}): Host {
    return new Host(this, letter, options);
  }

  /** Creates two hosts that are connected in both directions. */
  async pair(): Promise<[Host, Host]> {
    const hosts: [Host, Host] = [this.host('a'), this.host('b')];
    for (const host of hosts) host.dials('a', 'b');
    await this.until(() => hosts.every(({ ups }) => ups === 2));
    return hosts;
  }
}

class Host {
  readonly stage: Hosts;
  readonly process: SimProcess;
  readonly links: SimLinks;
  /** The numbers that this host has received from its peers. */
  readonly numbers: number[] = [];
  closed = 0;
  ups = 0;

  constructor(stage: Hosts, letter: string, options: Options) {
    const { address = `${letter}:1`, elsewhere = [], clusterName = 'test' } = options;
    this.stage = stage;
    this.process = stage.process();
    const logger = { ...silent, info: this.#up, debug: this.#up };
    this.links = new SimLinks(stage.net, {
      nodeId: id(letter.toUpperCase()),
      boot: 1 as BootNumber,
      address,
      getExtraAddresses: () => elsewhere,
      clusterName,
      lineage: () => null,
      behaviourVersion: () => 0,
      secret: '',
      logger,
      process: this.process,
    });
    stage.net.listen(address, {
      process: this.process,
      accept: (end) => end.kind === 'peer' && this.links.acceptInbound(end),
    });
    this.links.start({
      onFrame: (_, __, { nodeMessages: [message] }) => {
        if (message?.kind === 'snapshotAck') this.numbers.push(message.position);
      },
      createHandshakeReport: () => noBytes,
      onHandshakeReport: () => null,
      onLinkClosed: () => {
        this.closed++;
      },
    });
  }

  readonly #up = (_: unknown, message: string): void => {
    if (message === 'link up') this.ups++;
  };

  dials(...letters: string[]): void {
    this.links.setPeers(
      new Map(letters.map((letter) => [id(letter.toUpperCase()), `${letter}:1`])),
    );
  }

  sendNumbers(to: string, ...numbers: number[]): void {
    for (const position of numbers) {
      const ack = { kind: 'snapshotAck', index: 1, term: 1, position };
      const frame = { messages: [], nodeMessages: [ack] } as unknown as PeerFrame;
      this.links.send(id(to.toUpperCase()), frame);
    }
  }

  get peers(): readonly NodeId[] {
    return this.links.connectedPeers();
  }

  end(how: 'reset' | 'silence'): void {
    this.process.end();
    this.stage.net.onProcessEnded(this.process, how);
  }
}

describe('members that moved', () => {
  test('find each other by dialling a list of alternative addresses, whichever member listens at each', async () => {
    const stage = new Hosts();
    const elsewhere = ['x:1', 'y:1', 'z:1'];
    const hosts = ['a', 'b', 'c'].map((letter, i) =>
      stage.host(letter, { address: elsewhere[i] ?? '', elsewhere }),
    );
    for (const host of hosts) host.dials('a', 'b', 'c');
    await stage.until(() => hosts.every(({ peers }) => peers.length === 2), 3000);
  });

  test('reject a node of another cluster, and connect to a non-member to look for their peers', async () => {
    const stage = new Hosts();
    const a = stage.host('a', { elsewhere: ['x:1', 'c:1'] });
    stage.host('b', { address: 'x:1', clusterName: 'other' });
    stage.host('c');
    a.dials('a', 'b');
    await stage.pass(10_000);
    expect(a.peers).toEqual([id('C')]);
    // Each of the three addresses is dialled at most every one or two seconds.
    expect(stage.net.counts.dials).toBeLessThan(40);
  });
});

describe('when a process ends', () => {
  test('its peers notice a kill immediately, or on their next send', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.block('a:1', 'b:1');
    a.end('reset');
    await stage.pass(100);
    expect(b.closed).toBe(0);
    stage.net.healAll();
    b.sendNumbers('a', 1);
    await stage.until(() => b.closed > 0, 20);
  });

  test('its peers notice a power cut only when heartbeats time out or the machine is back', async () => {
    for (const isBack of [false, true]) {
      const stage = new Hosts();
      const [a, b] = await stage.pair();
      a.end('silence');
      await stage.pass(quietMs - 2 * limits.peerIdleMs);
      expect(b.closed).toBe(0);
      if (isBack) stage.host('a');
      await stage.until(() => b.closed > 0, isBack ? 50 : 2 * limits.peerIdleMs + 2500);
    }
  });

  test('new connections are refused after a kill, and time out after a power cut', async () => {
    const stage = new Hosts();
    const dial = createSimDial(stage.net, stage.process());
    for (const [how, ms] of [
      ['reset', 0],
      ['silence', 1000],
    ] as const) {
      stage.host('a').end(how);
      const fromMs = stage.world.nowMs;
      await expect(stage.done(dial.connect('a:1', 1000))).rejects.toThrow('Cannot reach a:1');
      expect(Math.abs(stage.world.nowMs - fromMs - ms)).toBeLessThan(20);
    }
  });
});

test('a paused process keeps its links for a while, and receives its messages in order on resuming', async () => {
  const stage = new Hosts();
  const [a, b] = await stage.pair();
  b.process.pause();
  a.sendNumbers('b', 1, 2, 3);
  await stage.pass(quietMs / 3);
  expect(b.numbers).toEqual([]);
  b.process.resume(stage.world.createPrng('test'));
  await stage.until(() => b.numbers.length === 3);
  expect([b.numbers, a.closed]).toEqual([[1, 2, 3], 0]);
});

describe('a route between two machines', () => {
  test('loses frames while blocked, or delivers them late and in order', async () => {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 12; seed++) {
      const stage = new Hosts(seed);
      const [a, b] = await stage.pair();
      stage.net.block('a:1', 'b:1');
      a.sendNumbers('b', 1, 2, 3);
      b.sendNumbers('a', 9);
      await stage.pass(500);
      expect([a.numbers, b.numbers]).toEqual([[9], []]);
      stage.net.healAll();
      a.sendNumbers('b', 4);
      await stage.until(() => b.numbers.includes(4));
      outcomes.add(b.numbers.join());
    }
    expect([...outcomes].sort()).toEqual(['1,2,3,4', '4']);
  });

  test('delays later frames behind a clogged or slow one', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.stallRoute('a:1', 'b:1', 100);
    a.sendNumbers('b', 1);
    stage.net.settings = { ...calmSettings, delayMs: 200 };
    a.sendNumbers('b', 2);
    stage.net.settings = calmSettings;
    a.sendNumbers('b', 3);
    await stage.pass(99);
    expect(b.numbers).toEqual([]);
    await stage.pass(99);
    expect(b.numbers).toEqual([1]);
    await stage.until(() => b.numbers.length === 3);
    expect(b.numbers).toEqual([1, 2, 3]);
  });

  test('loses, duplicates, evicts and reorders frames only as configured', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
    a.sendNumbers('b', ...upTo(50));
    await stage.pass(100);
    expect(b.numbers.splice(0)).toEqual(upTo(50));
    const { net } = stage;
    net.settings = { ...calmSettings, lossPercent: 20, repeatPercent: 20, linkFramesMax: 50 };
    a.sendNumbers('b', ...upTo(400));
    await stage.pass(100);
    const { counts } = net;
    expect(counts.evicted).toBe(400 - counts.lost + counts.repeated - 50);
    expect(b.numbers.splice(0)).toHaveLength(50);
    net.settings = { ...calmSettings, reorderPercent: 10, tailMs: 20 };
    a.sendNumbers('b', ...upTo(100));
    await stage.pass(100);
    expect(b.numbers).not.toEqual(upTo(100));
    expect(b.numbers.sort((x, y) => x - y)).toEqual(upTo(100));
  });

  test('loses the frames of a peer that has not noticed a one-sided reset', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.resetPeerConnections('a:1', 'b:1', 'a');
    expect([a.peers, b.peers]).toEqual([[], [id('A')]]);
    b.sendNumbers('a', 1);
    await stage.until(() => a.peers.length > 0 && b.peers.length > 0);
    expect(a.numbers).toEqual([]);
  });
});
