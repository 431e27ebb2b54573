// A cluster with one node of each kind that a client can connect to.

import type { Client } from '../../../src/client/connect/index.ts';
import type { Daemon, DaemonOptions } from '../../../src/server/daemon/index.ts';
import { slots, TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FrameSocket } from './frame-socket.ts';
import { fill } from './template.ts';

export const kinds = ['leader', 'follower', 'spare', 'just promoted'] as const;
export type Kind = (typeof kinds)[number];

export class ConformanceCluster {
  readonly #testNodes: TestNodes;
  readonly #client: Client;
  readonly #daemons: Readonly<Record<Kind, Daemon>>;
  /** Connections to the promoted node that were opened and used while it was still a spare. */
  readonly #opened: FrameSocket[];

  private constructor(
    testNodes: TestNodes,
    client: Client,
    daemons: Readonly<Record<Kind, Daemon>>,
    opened: FrameSocket[],
  ) {
    this.#testNodes = testNodes;
    this.#client = client;
    this.#daemons = daemons;
    this.#opened = opened;
  }

  /**
   * Starts a leader, a follower, a promoted node and a spare. The promoted node gets `connections`
   * open connections before it becomes a voter.
   */
  static async start(
    connections: number,
    given: Partial<DaemonOptions>,
  ): Promise<ConformanceCluster> {
    const testNodes = new TestNodes();
    const options: Partial<DaemonOptions> = {
      clusterName: 'local',
      dataDirectory: null,
      // Only the cases may consume revisions, and a stall on a busy machine must not trigger an
      // election.
      pulseMs: 3_600_000,
      promoteAfterMs: 10,
      timing: { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 40 },
      ...given,
    };
    const leader = await testNodes.start('leader', options);
    const secret = options.secrets?.rw ?? '';
    const client = await testNodes.clientWith({ addresses: [leader.address], secret });
    const attached = { ...options, attach: [leader.address] };
    const vote = async (slot: string) => {
      await client.set(`/ctl/cal/${slot}`, '', { ifAbsent: true });
      await until(async () => !(await slots(client)).includes(''), 'the slot is filled');
    };
    const follower = await testNodes.start('follower', attached);
    await vote('1');
    const promoted = await testNodes.start('promoted', attached);
    const opened = await Promise.all(
      Array.from({ length: connections }, () => openUsedConnection(promoted)),
    );
    await vote('2');
    const spare = await testNodes.start('spare', attached);
    const daemons = { leader, follower, spare, 'just promoted': promoted };
    await waitForNodeFiles(client);
    return new ConformanceCluster(testNodes, client, daemons, opened);
  }

  async dial(kind: Kind): Promise<FrameSocket> {
    const before = kind === 'just promoted' ? this.#opened.pop() : undefined;
    return before ?? (await FrameSocket.open(this.#daemons[kind].address));
  }

  /** Deletes all files that a case left behind. */
  async clear(): Promise<void> {
    for await (const { path } of this.#client.walk('/**')) {
      if (!path.startsWith('/ctl/')) await this.#client.delete(path);
    }
  }

  /** Consumes `count` revisions, so that a node with a short history discards the earlier ones. */
  async pass(count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.#client.nop()));
  }

  async end(): Promise<void> {
    for (const wire of this.#opened) wire.close();
    await this.#testNodes.end();
  }
}

/** Opens a connection and completes one request, so that the node has detected the protocol. */
async function openUsedConnection(daemon: Daemon): Promise<FrameSocket> {
  const wire = await FrameSocket.open(daemon.address);
  wire.write(fill('{len} 1014', new Map()));
  await wire.frame();
  return wire;
}

/**
 * Waits until every node has written its `/ctl/node` files. After that, the cluster makes no writes
 * of its own.
 */
async function waitForNodeFiles(client: Client): Promise<void> {
  const expected = { addr: 4, hostname: 4, version: 4, writable: 3 };
  await until(async () => {
    const names: string[] = [];
    for await (const { path } of client.walk('/ctl/node/*/*')) names.push(path);
    return Object.entries(expected).every(
      ([name, count]) => names.filter((path) => path.endsWith(`/${name}`)).length === count,
    );
  }, 'all nodes have written their /ctl/node files');
}
