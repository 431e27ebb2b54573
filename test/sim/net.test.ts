// The made-up network, where it must not be kinder than a real one, and links between members that moved.
import { describe, expect, test } from 'vitest';
import { type BootNumber, limits, type NodeId, noBytes } from '../../src/base/index.ts';
import type { Logger } from '../../src/io/interfaces/index.ts';
import type { PeerFrame } from '../../src/protocol/index.ts';
import { dialFrom } from '../../src/sim/net/dial.ts';
import { SimLinks } from '../../src/sim/net/links.ts';
import { SimNet } from '../../src/sim/net/net.ts';
import { calmSettings } from '../../src/sim/net/network.ts';
import type { Process } from '../../src/sim/process.ts';
import { id } from './checkers-support.ts';
import { Stage } from './stage.ts';

const silent: Logger = {
  error: () => {},
  info: () => {},
  debug: () => {},
  child: () => silent,
};

/** So long a peer may stay silent. */
const quietMs = limits.peerQuietMs * limits.peerQuietTimesMax;

type Options = {
  readonly address?: string;
  readonly elsewhere?: string[];
  readonly clusterName?: string;
};

/** Nodes that are nothing but links, by their letters; `a` is at `a:1`. */
class Hosts extends Stage {
  readonly net = new SimNet(this.world);

  host(letter: string, options: Options = {}): Host {
    return new Host(this, letter, options);
  }

  /** Two that are linked both ways. */
  async pair(): Promise<[Host, Host]> {
    const hosts: [Host, Host] = [this.host('a'), this.host('b')];
    for (const host of hosts) host.dials('a', 'b');
    await this.until(() => hosts.every(({ ups }) => ups === 2));
    return hosts;
  }
}

class Host {
  readonly stage: Hosts;
  readonly process: Process;
  readonly links: SimLinks;
  /** What it heard, and how many bad signs. */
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
      elsewhere: () => elsewhere,
      clusterName,
      lineage: () => null,
      behaviourVersion: () => 0,
      secret: '',
      logger,
      process: this.process,
    });
    stage.net.listen(address, {
      process: this.process,
      accept: (end) => end.kind === 'peer' && this.links.open(end),
    });
    this.links.start({
      frame: (_, __, { nodeMessages: [message] }) => {
        if (message?.kind === 'snapshotAck') this.numbers.push(message.position);
      },
      report: () => noBytes,
      reported: () => null,
      closed: () => {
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

  says(to: string, ...numbers: number[]): void {
    for (const position of numbers) {
      const ack = { kind: 'snapshotAck', index: 1, term: 1, position };
      const frame = { messages: [], nodeMessages: [ack] } as unknown as PeerFrame;
      this.links.send(id(to.toUpperCase()), frame);
    }
  }

  get peers(): readonly NodeId[] {
    return this.links.linked();
  }

  end(how: 'reset' | 'silence'): void {
    this.process.end();
    this.stage.net.processEnded(this.process, how);
  }
}

describe('members that moved', () => {
  test('find each other where others are given, whoever greets there', async () => {
    const stage = new Hosts();
    const elsewhere = ['x:1', 'y:1', 'z:1'];
    const hosts = ['a', 'b', 'c'].map((letter, i) =>
      stage.host(letter, { address: elsewhere[i] ?? '', elsewhere }),
    );
    for (const host of hosts) host.dials('a', 'b', 'c');
    await stage.until(() => hosts.every(({ peers }) => peers.length === 2), 3000);
  });

  test('take nobody of another cluster for one of them, and ask who is no member where they are', async () => {
    const stage = new Hosts();
    const a = stage.host('a', { elsewhere: ['x:1', 'c:1'] });
    stage.host('b', { address: 'x:1', clusterName: 'other' });
    stage.host('c');
    a.dials('a', 'b');
    await stage.pass(10_000);
    expect(a.peers).toEqual([id('C')]);
    // Three addresses, each at most every second or two.
    expect(stage.net.counts.dials).toBeLessThan(40);
  });
});

describe('the end of a process', () => {
  test('is heard by its peers at once when it was killed, or with what they send next', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.block('a:1', 'b:1');
    a.end('reset');
    await stage.pass(100);
    expect(b.closed).toBe(0);
    stage.net.healAll();
    b.says('a', 1);
    await stage.until(() => b.closed > 0, 20);
  });

  test('is not heard of when its machine lost power, until signs of life stayed away or it is back', async () => {
    for (const isBack of [false, true]) {
      const stage = new Hosts();
      const [a, b] = await stage.pair();
      a.end('silence');
      await stage.pass(quietMs - 2 * limits.peerQuietMs);
      expect(b.closed).toBe(0);
      if (isBack) stage.host('a');
      await stage.until(() => b.closed > 0, isBack ? 50 : 2 * limits.peerQuietMs + 2500);
    }
  });

  test('lets nobody in who calls: a killed one refuses, a machine without power is silent', async () => {
    const stage = new Hosts();
    const dial = dialFrom(stage.net, stage.process());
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

test('a paused process gets later what came, in order, and keeps its links for a while', async () => {
  const stage = new Hosts();
  const [a, b] = await stage.pair();
  b.process.pause();
  a.says('b', 1, 2, 3);
  await stage.pass(quietMs / 3);
  expect(b.numbers).toEqual([]);
  b.process.resume(stage.world.chance('test'));
  await stage.until(() => b.numbers.length === 3);
  expect([b.numbers, a.closed]).toEqual([[1, 2, 3], 0]);
});

describe('a way between two machines', () => {
  test('that was blocked has lost what was on it, or brings it late, in order', async () => {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 12; seed++) {
      const stage = new Hosts(seed);
      const [a, b] = await stage.pair();
      stage.net.block('a:1', 'b:1');
      a.says('b', 1, 2, 3);
      b.says('a', 9);
      await stage.pass(500);
      expect([a.numbers, b.numbers]).toEqual([[9], []]);
      stage.net.healAll();
      a.says('b', 4);
      await stage.until(() => b.numbers.includes(4));
      outcomes.add(b.numbers.join());
    }
    expect([...outcomes].sort()).toEqual(['1,2,3,4', '4']);
  });

  test('that is clogged, or slow for a moment, makes late what follows', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.clog('a:1', 'b:1', 100);
    a.says('b', 1);
    stage.net.settings = { ...calmSettings, delayMs: 200 };
    a.says('b', 2);
    stage.net.settings = calmSettings;
    a.says('b', 3);
    await stage.pass(99);
    expect(b.numbers).toEqual([]);
    await stage.pass(99);
    expect(b.numbers).toEqual([1]);
    await stage.until(() => b.numbers.length === 3);
    expect(b.numbers).toEqual([1, 2, 3]);
  });

  test('loses, repeats, evicts and reorders frames only where its settings say so', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
    a.says('b', ...upTo(50));
    await stage.pass(100);
    expect(b.numbers.splice(0)).toEqual(upTo(50));
    const { net } = stage;
    net.settings = { ...calmSettings, lossPercent: 20, repeatPercent: 20, linkFramesMax: 50 };
    a.says('b', ...upTo(400));
    await stage.pass(100);
    const { counts } = net;
    expect(counts.evicted).toBe(400 - counts.lost + counts.repeated - 50);
    expect(b.numbers.splice(0)).toHaveLength(50);
    net.settings = { ...calmSettings, reorderPercent: 10, tailMs: 20 };
    a.says('b', ...upTo(100));
    await stage.pass(100);
    expect(b.numbers).not.toEqual(upTo(100));
    expect(b.numbers.sort((x, y) => x - y)).toEqual(upTo(100));
  });

  test('whose link is reset at one side leaves the other believing, and what it sends is lost', async () => {
    const stage = new Hosts();
    const [a, b] = await stage.pair();
    stage.net.reset('a:1', 'b:1', 'a');
    expect([a.peers, b.peers]).toEqual([[], [id('A')]]);
    b.says('a', 1);
    await stage.until(() => a.peers.length > 0 && b.peers.length > 0);
    expect(a.numbers).toEqual([]);
  });
});
