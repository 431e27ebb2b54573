import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { createPrng, type HistogramView, type MemoryBudget } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import { openDisk, systemClock, systemRandom } from '../../io/system/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import {
  ClientListener,
  type ConnectionLimiter,
  type ListenerTls,
  type Metrics,
} from '../api/listeners/index.ts';
import type { Environment, NodeClientOptions } from '../lifecycle/index.ts';
import { PeerTransport } from '../peer/websocket/index.ts';
import type { ProcessHost } from './host.ts';
import { timedLog } from './timed-log.ts';

/** `metrics` returns the latest instance's metrics once it is listening. */
export type SystemEnvironment = Environment & {
  readonly metrics: () => Metrics | null;
  readonly saveSeconds: HistogramView;
};

/**
 * Creates the real environment (clock, disk and sockets) for one node instance that listens at
 * `listen`. TLS applies to all connections or to none.
 */
export function createSystemEnvironment(
  listen: string,
  host: ProcessHost,
  limiter: ConnectionLimiter,
  tls: ListenerTls | null,
  browsers: BrowserRules,
  memory: MemoryBudget,
): SystemEnvironment {
  const clock = systemClock();
  const random = systemRandom();
  let transport: PeerTransport | null = null;
  let listener: ClientListener | null = null;
  const saveSeconds = host.saves.seconds;
  const links = () =>
    transport === null ? null : { ...transport.counts(), linked: transport.linked().length };
  return {
    clock,
    random,
    hostname: readHostname(),
    sha256: (text) => createHash('sha256').update(text).digest('hex'),
    disk: (directory) => openDisk(resolve(directory)),
    links: (identity) => {
      transport = new PeerTransport({
        ...identity,
        clock,
        prng: createPrng(random.seed()),
        tls: tls?.certificates ?? null,
      });
      return transport;
    },
    observeLog: (log) => timedLog(log, host.saves),
    entrance: ({ server, logger }) => {
      listener = new ClientListener({
        address: listen,
        server,
        clock,
        logger,
        limiter,
        browsers,
        unsentTotalBytesMax: memory.unsentBytes,
        partialMessageBytesMax: memory.unfinishedBytes,
        meters: { links, saveSeconds, ofProcess: true },
        // Peers connect on the same port as clients.
        peers: (...upgrade) => transport?.handleUpgrade(...upgrade) ?? null,
        tls,
      });
      return listener;
    },
    metrics: () => listener?.metrics ?? null,
    saveSeconds,
    connect: (options) => connect({ client: 'doozerd', ...options, tls: selectTls(options, tls) }),
    host,
  };
}

/** Uses the TLS files from another cluster's URI, or this node's own if the URI names no CA. */
function selectTls(
  { tls: files }: NodeClientOptions,
  own: ListenerTls | null,
): NonNullable<ConnectOptions['tls']> {
  if (files === false) return false;
  if (files?.caFile !== undefined || own === null) return files ?? false;
  return own.certificates.dialTexts;
}

function readHostname(): string {
  try {
    return hostname();
  } catch {
    return 'unknown';
  }
}
