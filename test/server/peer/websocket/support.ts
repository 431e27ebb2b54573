import type { RequestListener, Server } from 'node:http';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { BootNumber, Lineage, NodeId } from '../../../../src/base/index.ts';
import {
  bootNumber,
  createPrng,
  logIndex,
  noBytes,
  nodeId,
  term,
} from '../../../../src/base/index.ts';
import type { Clock, LogFields, Logger } from '../../../../src/io/interfaces/index.ts';
import type { PeerFrame } from '../../../../src/protocol/index.ts';
import { rejectSocket } from '../../../../src/server/api/listeners/http-server.ts';
import type { PeerTransportOptions } from '../../../../src/server/peer/websocket/index.ts';
import { PeerTransport, peerUrlPath } from '../../../../src/server/peer/websocket/index.ts';
import { findFreePort } from '../../../support/free-addresses.ts';
import { rejectUnknownOptions, splitNames } from '../../../support/options.ts';

export const nodeA = nodeId('NODEAAAAAAAAAAAA');
export const nodeB = nodeId('NODEBBBBBBBBBBBB');
export const nodeC = nodeId('NODECCCCCCCCCCCC');

export const realClock: Clock = {
  now: () => performance.now(),
  after: (ms, then) => {
    const timer = setTimeout(then, ms).unref();
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (then) => {
    setImmediate(then);
  },
};

/** Creates a logger that appends each message and its JSON fields to `lines`. */
export function listLogger(lines: string[]): Logger {
  const line = (fields: LogFields, message: string) => {
    lines.push(`${message} ${JSON.stringify(fields)}`);
  };
  const logger: Logger = { error: line, info: line, debug: line, child: () => logger };
  return logger;
}

/** Creates a frame that is identified by `n`. */
export const frameOf = (n: number): PeerFrame => ({
  messages: [{ kind: 'readRequest', term: term(1), n }],
  nodeMessages: [],
});

/** A frame of about `size` bytes. */
export const largeFrame = (size: number): PeerFrame => ({
  messages: [],
  nodeMessages: [
    {
      kind: 'snapshotPiece',
      index: logIndex(1),
      term: term(1),
      meta: null,
      position: 0,
      size,
      bytes: new Uint8Array(size),
    },
  ],
});

export type ReceivedFrame = {
  readonly from: NodeId;
  readonly boot: BootNumber;
  readonly frame: PeerFrame;
};

const optionNames = splitNames(`
  nodeId boot address getExtraAddresses clusterName lineage behaviourVersion secret oldSecret
  acceptsAnonymous acceptsPlaintext tls listRoutes clock prng logger peerHelloTimeoutMs
  peerIdleMs unsentPeerBytesMax`);

/** One node's links with their own HTTP server, wired as in the daemon. */
export class TestPeer {
  readonly id: NodeId;
  readonly links: PeerTransport;
  readonly heard: ReceivedFrame[] = [];
  readonly closed: NodeId[] = [];
  /** The start report to send on new links, and the handler for the peer's report. */
  report: Uint8Array = noBytes;
  reported: (peer: NodeId, report: Uint8Array | null) => string | null = () => null;
  readonly log: string[] = [];
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  port = 0;

  constructor(
    id: NodeId,
    options: Partial<PeerTransportOptions> = {},
    serverOf: (answer: RequestListener) => Server = createServer,
  ) {
    rejectUnknownOptions(options, optionNames);
    this.id = id;
    this.#server = serverOf((_, response) => response.writeHead(404).end());
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
    });
    const address = () => this.address;
    this.links = new PeerTransport({
      nodeId: id,
      boot: bootNumber(1),
      get address() {
        return address();
      },
      getExtraAddresses: () => [],
      clusterName: 'test',
      lineage: () => null,
      behaviourVersion: () => 0,
      secret: '',
      clock: realClock,
      prng: createPrng(1),
      logger: listLogger(this.log),
      ...options,
    });
    this.#server.on('upgrade', (request, socket, head) => {
      const isPeer = request.url === peerUrlPath;
      const refusal = isPeer ? this.links.handleUpgrade(request, socket, head) : '404 Not Found';
      if (refusal !== null) rejectSocket(socket, refusal);
    });
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  /** The numbers of the received test frames, in arrival order. */
  get numbers(): number[] {
    return this.heard.flatMap(({ frame }) =>
      frame.messages.map((message) => (message.kind === 'readRequest' ? message.n : -1)),
    );
  }

  /** Starts the node, and stops it when the test finishes. */
  async start(port = 0): Promise<this> {
    onTestFinished(() => this.stop());
    this.links.start({
      onFrameProgress: () => {},
      onFrame: (from, boot, frame) => this.heard.push({ from, boot, frame }),
      onLinkClosed: (peer) => this.closed.push(peer),
      createHandshakeReport: () => this.report,
      onHandshakeReport: (peer, _, report) => this.reported(peer, report),
    });
    await this.listen(port || (await findFreePort()));
    return this;
  }

  async listen(port: number): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(port, '127.0.0.1', resolve);
    });
    this.port = (this.#server.address() as AddressInfo).port;
  }

  /** Resets every connection and stops listening, like a killed process. */
  async die(): Promise<void> {
    for (const socket of this.#sockets) socket.resetAndDestroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  /** Resets the inbound connections but keeps listening. */
  cutInbound(): void {
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  get connections(): number {
    return this.#sockets.size;
  }

  async stop(): Promise<void> {
    await this.links.stop();
    if (this.#server.listening) await this.die();
  }
}

export const lineageOf = (clusterIdText: string, epoch = 1): Lineage => ({
  clusterId: clusterIdText as Lineage['clusterId'],
  epoch,
  epochId: '',
});

export const peersOf = (...testPeers: TestPeer[]) =>
  new Map(testPeers.map((testPeer) => [testPeer.id, testPeer.address]));
