import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { ClusterError, createPrng, type HistogramView, limits } from '../../base/index.ts';
import { type ConnectOptions, connect } from '../../client/connect/index.ts';
import { connectByRoutes } from '../../client/connect/routed/index.ts';
import {
  BcryptThread,
  getAddressHost,
  openDisk,
  stripHostBrackets,
  systemClock,
  systemRandom,
} from '../../io/system/index.ts';
import type { EtcdListener } from '../api/etcd/listener/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import {
  ClientListener,
  type ConnectionLimiter,
  type ListenerTls,
  type Metrics,
} from '../api/listeners/index.ts';
import {
  type Environment,
  getPeerIdleMs,
  getTimeoutScale,
  type NodeClientOptions,
} from '../lifecycle/index.ts';
import { PeerTransport } from '../peer/websocket/index.ts';
import type { ProcessHost } from './host.ts';
import { createHostNetwork, getLookupAllowanceMs } from './host-network.ts';
import type { ListenAddresses } from './loading-listener.ts';
import type { DaemonOptions } from './options.ts';
import { MemberMachines } from './peers/member-machines.ts';
import type { PeerNetwork } from './peers/peer-network.ts';
import { timedLog } from './timed-log.ts';

/** `metrics` returns those of the latest instance once it is listening. */
export type SystemEnvironment = Environment & {
  readonly metrics: () => Metrics | null;
  readonly logWriteSeconds: HistogramView;
};

/**
 * Creates the real environment (clock, disk and sockets) for one node instance. `tls` applies to the
 * main port.
 */
export function createSystemEnvironment(
  listen: ListenAddresses,
  host: ProcessHost,
  limiter: ConnectionLimiter,
  { tls, peers }: { readonly tls: ListenerTls | null; readonly peers: PeerNetwork },
  browserRules: BrowserRules,
  {
    etcdBcryptCost = limits.bcryptCost,
    etcdHosts = [],
    servesOnlyLocalClients,
    timing,
  }: DaemonOptions,
): SystemEnvironment {
  const clock = systemClock();
  const random = systemRandom();
  const machines = servesOnlyLocalClients ? new MemberMachines(clock) : null;
  let transport: PeerTransport | null = null;
  let listener: ClientListener | null = null;
  const logWriteSeconds = host.logWriteTimes.secondsHistogram;
  const getPeerLinkStats = () =>
    transport === null
      ? null
      : { ...transport.counts(), linked: transport.connectedPeers().length };
  return {
    clock,
    random,
    hostname: readHostname(),
    network: createHostNetwork(listen.main),
    sha256: (text) => createHash('sha256').update(text).digest('hex'),
    passwordHasher: new BcryptThread(etcdBcryptCost),
    hasPeerCa: tls?.certificates.hasPeerCa === true,
    acceptsPlaintext: tls?.isOptional === true,
    isMemberMachine: machines?.has,
    isLinkedFrom: (id, address) => transport?.isLinkedFrom(id, address) === true,
    openDisk: (directory) => openDisk(resolve(directory)),
    createLinks: (identity) => {
      transport = new PeerTransport({
        ...identity,
        // All members may have moved to the addresses from `member update`.
        getExtraAddresses: () => [...identity.getExtraAddresses(), ...peers.listedAddresses],
        clock,
        prng: createPrng(random.seed()),
        tls: tls?.certificates ?? null,
        acceptsPlaintext: tls?.isOptional === true,
        peerHelloTimeoutMs: limits.peerHelloTimeoutMs * getTimeoutScale(timing),
        getLookupAllowanceMs,
        listRoutes: (address) => peers.listRoutes(address, 'peer'),
        explainPause: peers.explainPause,
        peerIdleMs: getPeerIdleMs(timing),
      });
      return transport;
    },
    observeLog: (log) => timedLog(log, host.logWriteTimes),
    createListener: ({ server, logger }) => {
      const { portBinder } = listen;
      const shared = { server, clock, logger, limiter, browserRules, tls, portBinder };
      let etcd: EtcdListener | null = null;
      const main = new ClientListener({
        ...shared,
        address: listen.main,
        metricSources: {
          getPeerLinkStats,
          saveSeconds: logWriteSeconds,
          includesProcessMetrics: true,
          getEtcdCounts: () => etcd?.counts() ?? null,
        },
        examineHeaders: peers.examine,
        // Peers connect on the same port as clients.
        handlePeerUpgrade: (...upgrade) => transport?.handleUpgrade(...upgrade) ?? null,
      });
      listener = main;
      host.clientLoad = () => ({
        connections: {
          used: main.connectionCount + (etcd?.counts().connections ?? 0),
          max: limiter.clientsMax,
        },
        watches: server.watchUsage,
        refusedWatchCount: server.waitCounter.refusedCount,
        isMemoryContended: server.memory.contendedStages.length > 0,
      });
      peers.start(server);
      let isStopped = false;
      let starting: Promise<void> = Promise.resolve();
      const start = async (): Promise<void> => {
        if (listen.etcd.length === 0) return main.start();
        // Loaded on demand, so that other nodes start without protobuf.
        const { EtcdListener } = await import('../api/etcd/listener/index.ts');
        if (!isStopped) await main.start();
        if (isStopped) return;
        machines?.start(() => server.nodeAdmission.nodeAddresses);
        etcd = new EtcdListener({
          ...shared,
          endpoints: listen.etcd,
          browserRules: { ...browserRules, hosts: [...browserRules.hosts, ...etcdHosts] },
          metrics: main.metrics,
        });
        await etcd.start();
      };
      return {
        start: () => {
          if (!isStopped) starting = start();
          return starting;
        },
        stop: async () => {
          isStopped = true;
          // A port that is still opening would stay open, and the next instance could not listen.
          await starting.catch(() => {});
          machines?.stop();
          await Promise.all([main.stop(), etcd?.stop()]);
          await peers.stop();
        },
      };
    },
    metrics: () => listener?.metrics ?? null,
    logWriteSeconds,
    connect: async ({ tls: files, via, ...options }) => {
      const reason = peers.explainPause();
      if (reason !== null) throw new ClusterError('ERR_UNREACHABLE', `Cannot connect: ${reason}`);
      return files === undefined
        ? connectByRoutes((address) => peers.listRoutes(address, 'client'), {
            client: 'doozerd',
            ip: via && stripHostBrackets(getAddressHost(via)),
            ...options,
          })
        : connect({ client: 'doozerd', ...options, tls: selectTls(files, tls) });
    },
    host,
  };
}

/** Uses the TLS files from another cluster's URI, or this node's own if the URI names no CA. */
function selectTls(
  files: NonNullable<NodeClientOptions['tls']>,
  own: ListenerTls | null,
): NonNullable<ConnectOptions['tls']> {
  if (files === false) return false;
  if (files.caFile !== undefined || own === null) return files;
  return own.certificates.getDialCertificates;
}

function readHostname(): string {
  try {
    return hostname();
  } catch {
    return 'unknown';
  }
}
