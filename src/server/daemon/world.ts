import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { type HistogramView, type MemoryBudget, prng } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import { openDisk, systemClock, systemRandom } from '../../io/system/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import {
  ClientListener,
  type ListenerTls,
  type Metrics,
  type Places,
} from '../api/listeners/index.ts';
import type { ClientWanted, LifeWorld } from '../lifecycle/index.ts';
import { PeerTransport } from '../peer/websocket/index.ts';
import type { ProcessHost } from './host.ts';
import { timedLog } from './timed-log.ts';

/** `metrics` returns the latest instance's metrics once it is listening. */
export type RealWorld = LifeWorld & {
  readonly metrics: () => Metrics | null;
  readonly saveSeconds: HistogramView;
};

/**
 * Creates the real environment (clock, disk and sockets) for one node instance that listens at
 * `listen`. TLS applies to all connections or to none.
 */
export function realWorld(
  listen: string,
  host: ProcessHost,
  places: Places,
  tls: ListenerTls | null,
  browsers: BrowserRules,
  memory: MemoryBudget,
): RealWorld {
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
    hostname: hostnameOf(),
    sha256: (text) => createHash('sha256').update(text).digest('hex'),
    disk: (folder) => openDisk(resolve(folder)),
    links: (of) => {
      transport = new PeerTransport({
        ...of,
        clock,
        prng: prng(random.seed()),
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
        places,
        browsers,
        unsentTogetherBytesMax: memory.unsentBytes,
        unfinishedBytesMax: memory.unfinishedBytes,
        meters: { links, saveSeconds, ofProcess: true },
        // Peers connect on the same port as clients.
        peers: (...upgrade) => transport?.handleUpgrade(...upgrade) ?? null,
        tls,
      });
      return listener;
    },
    metrics: () => listener?.metrics ?? null,
    saveSeconds,
    connect: (wanted) => connect({ client: 'doozerd', ...wanted, tls: tlsFor(wanted, tls) }),
    host,
  };
}

/** Uses the TLS files from another cluster's URI, or this node's own if the URI names no CA. */
function tlsFor(
  { tls: files }: ClientWanted,
  own: ListenerTls | null,
): NonNullable<ConnectOptions['tls']> {
  if (files === false) return false;
  if (files?.caFile !== undefined || own === null) return files ?? false;
  return own.certificates.dialTexts;
}

function hostnameOf(): string {
  try {
    return hostname();
  } catch {
    return 'unknown';
  }
}
