import { randomUUID } from 'node:crypto';
import {
  ClusterError,
  diagnoseSecret,
  getAdvice,
  isClaimableHostName,
  must,
  toHostName,
} from '../../base/index.ts';
import { formatBackupKeep } from '../../core/health/index.ts';
import { forwardAbort, onAbort } from '../../io/async/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import {
  getAddressHost,
  getAddressPort,
  isWildcard,
  LogOutput,
  listMachineNames,
  openFilesMax,
  PortBinder,
  type ProcessLogger,
  pinoLogger,
  setOpenFilesAlarms,
  systemClock,
} from '../../io/system/index.ts';
import type { BackupHealth } from '../../protocol/native/index.ts';
import type { EtcdEndpoint } from '../api/etcd/listener/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import { ConnectionLimiter } from '../api/listeners/index.ts';
import { WebListener } from '../api/web/listener/index.ts';
import {
  checkEtcdSource,
  type InstanceDeps,
  NodeInstance,
  ReplicaInstance,
  startNodeInstance,
} from '../lifecycle/index.ts';
import { explainUnreachable, resolveAdvertisedAddress, startOnNextFreePort } from './address.ts';
import { AddressFollower, type AddressFollowerDeps } from './address-follower.ts';
import { openBackupStore } from './backup-store.ts';
import { type BudgetedOptions, withMemoryBudget } from './budget.ts';
import { findClusterName } from './cluster-name.ts';
import { CopierProcess, type CopierReportMessage } from './copier-process.ts';
import { explainSuspiciousName, rejectMistakenDirectory } from './data-directory.ts';
import { protectDirectory, recordBackup, rejectLostProtection } from './directory-protection.ts';
import { explainFullDisk } from './directory-sizes.ts';
import { createSystemEnvironment, type SystemEnvironment } from './environment.ts';
import { deriveClientUrls, listEtcdPorts, listUrlHosts, toEtcdEndpoint } from './etcd-ports.ts';
import { logEtcdReady, waitForEtcd } from './etcd-readiness.ts';
import { rejectOpenListeners } from './exposure.ts';
import { ProcessHost } from './host.ts';
import { listMemberAddresses, thisMachine } from './host-network.ts';
import { verifyInstallation } from './installation.ts';
import { LoadingListener } from './loading-listener.ts';
import type { Daemon, DaemonOptions } from './options.ts';
import { PeerNetwork, type PeerNetworkDeps } from './peers/peer-network.ts';
import { PeerRecord } from './peers/peer-record.ts';
import { createForkedSearch } from './search-process.ts';
import { skipTime } from './skip-time.ts';
import { NodeCertificates } from './tls.ts';

/**
 * Starts a node: checks its address, recovers its data, and then bootstraps, attaches to or resumes
 * a cluster. Resolves once the node accepts requests.
 *
 * @throws ClusterError describing the cause. Nothing is left running.
 */
export async function startDaemon(options: DaemonOptions): Promise<Daemon> {
  const { portBinder = new PortBinder() } = options;
  try {
    return await startOnPorts(options, portBinder);
  } catch (error) {
    portBinder.release();
    throw error;
  }
}

async function startOnPorts(options: DaemonOptions, portBinder: PortBinder): Promise<Daemon> {
  if (options.webEdit === true && options.web === null) {
    const reason = 'Cannot enable editing (--web-edit), because the web view is disabled';
    throw new ClusterError('ERR_BAD_ARGUMENT', `${reason}: give --web an address`);
  }
  verifyInstallation(options);
  const output = new LogOutput(options.writeLog);
  const logger = pinoLogger(options.logLevel, {}, options.logFormat ?? 'json', output);
  for (const [name, secret] of Object.entries(options.secrets)) {
    const oddity = typeof secret === 'string' ? diagnoseSecret(secret) : null;
    if (oddity !== null)
      logger.info(
        { secret: name, oddity },
        'this secret looks unusual; all nodes must use exactly the same value',
      );
  }
  const { rw, ro, oldRw, oldRo } = options.secrets;
  if ((rw !== '' && rw === oldRw) || (ro !== '' && ro === oldRo)) {
    logger.info({}, 'an old secret equals the new one, so no other secret is accepted');
  }
  const dataDirectory = getRealDirectory(options);
  if (dataDirectory !== null) {
    const oddity = explainSuspiciousName(dataDirectory);
    if (oddity !== null)
      logger.error(
        { data: dataDirectory, oddity },
        'creating a new data directory with an unusual name',
      );
    await rejectMistakenDirectory(dataDirectory);
    rejectLostProtection(dataDirectory, options);
  }
  const { program, wallClockMs, web } = options;
  const advice = getAdvice(program);
  const webAddresses = web === null || web === 'default' ? [] : [web];
  const etcdPorts = listEtcdPorts(options);
  const etcdAddresses = etcdPorts.map((port) => port.address);
  // Reserve the ports before writing anything, so that a conflict leaves no files behind.
  const reserved = await portBinder.reserve([options.listen, ...etcdAddresses, ...webAddresses]);
  const [listen = options.listen] = reserved;
  const boundWeb = reserved[1 + etcdPorts.length] ?? web;
  const boundPorts = etcdPorts.map((port, i) => ({ ...port, boundAddress: reserved[i + 1] ?? '' }));
  rejectOpenListeners(options, { listen, web: boundWeb, etcdPorts: boundPorts });
  const initialUrls = options.mixedSchemes?.initialUrls ?? [];
  const record = new PeerRecord({ dataDirectory, initialUrls, logger });
  await record.load();
  const own = await chooseOwnAddress(options, listen, { record, logger });
  const members = await listMemberAddresses(options);
  const { address } = own;
  const reason = explainUnreachable(address, options.advertise ?? options.listen, members, advice);
  if (reason !== null)
    logger.error({ address, why: reason }, 'other machines cannot reach this node');
  const host = new ProcessHost({
    clock: systemClock(),
    logger,
    dataDirectory,
    program,
    wallClockMs,
  });
  const deriveEtcdUrls = (): readonly string[] =>
    options.etcdAdvertisedUrls ??
    deriveClientUrls(boundPorts, { listen, address: own.address }, logger, advice);
  const etcdAdvertisedUrls = deriveEtcdUrls();
  const peers: PeerNetwork = new PeerNetwork({
    options,
    own,
    record,
    getDialCertificates: options.tls
      ? () => must(tls.main, 'a TLS port has certificates').certificates.getDialCertificates()
      : null,
    logger,
  });
  // In place of etcd, the main port is the peer port. The backup connects to it too.
  const servesOnlyPeers =
    program === 'doozer-etcd' &&
    !options.backup &&
    (!!options.etcdTls || !etcdPorts.some((port) => port.usesTls));
  const tls = await NodeCertificates.open({
    options,
    get address() {
      return own.address;
    },
    boundAddresses: reserved.filter((_, i) => etcdPorts[i - 1]?.isUnix !== true),
    // The certificate has the advertised address anyway, and only while that is current.
    etcdHosts: listUrlHosts(etcdAdvertisedUrls).filter((at) => at !== getAddressHost(address)),
    isMainUnused: () => servesOnlyPeers && peers.listedAddresses.length <= 1,
    logger,
    alarms: host.alarms,
  });
  setOpenFilesAlarms(host.alarms);
  const budgeted = await withMemoryBudget(options, logger);
  const limiter = new ConnectionLimiter({
    connectionsMax: options.connectionsMax ?? budgeted.memory.connectionsMax,
    openFilesMax: openFilesMax(),
    alarms: host.alarms,
    program,
    perAddressMax: options.clientsPerAddress,
  });
  if (limiter.clientsMax < (options.connectionsMax ?? 0))
    logger.error(
      { requested: options.connectionsMax ?? 0, allowed: limiter.clientsMax },
      `the open-file limit allows fewer connections than ${advice.option('max-connections')}; raise it (LimitNOFILE= in the unit, or ulimit -n)`,
    );
  const clusterName = options.adoptsClusterName
    ? await findClusterName(options, peers)
    : options.clusterName;
  const etcdEndpoints = boundPorts.map((port) => toEtcdEndpoint(port, tls, logger));
  const resources = {
    logger,
    host,
    limiter,
    tls,
    peers,
    etcdEndpoints,
    portBinder,
    own,
    deriveEtcdUrls,
  };
  const secrets = { ...options.secrets, ...(options.backup && { copier: randomUUID() }) };
  const daemon = new RunningDaemon(
    { ...budgeted, clusterName, etcdAdvertisedUrls, secrets, web: boundWeb },
    resources,
    listen,
  );
  await daemon.start();
  return daemon;
}

type OwnAddress = PeerNetworkDeps['own'];

/** `listen` is the numeric address of the main port. */
async function chooseOwnAddress(
  options: DaemonOptions,
  listen: string,
  deps: Pick<AddressFollowerDeps, 'logger' | 'record'>,
): Promise<OwnAddress> {
  const { advertise, tls } = options;
  if (advertise !== undefined)
    return { address: resolveAdvertisedAddress(advertise, listen), isOutdated: false };
  if (!isWildcard(getAddressHost(listen))) return { address: listen, isOutdated: false };
  return AddressFollower.open({
    ...deps,
    listen,
    listMembers: () => listMemberAddresses(options),
    // A cluster from before `tls-authority` may depend on the IPv4 address that it has always had.
    mayChangeFamily: tls !== null && 'authority' in tls,
    machine: thisMachine,
    clock: systemClock(),
  });
}

/** Returns the data directory, unless the node keeps its data in memory. */
const getRealDirectory = ({ disk, dataDirectory }: DaemonOptions): string | null =>
  disk === undefined ? dataDirectory : null;

const afterLock = (disk: Disk, onLocked: (disk: Disk) => Promise<void>): Disk => ({
  ...disk,
  lock: async (path, takeoverMarker) => {
    const lock = await disk.lock(path, takeoverMarker);
    await onLocked(disk);
    return lock;
  },
});

/** Reported until the copier's first report arrives. */
const initialBackupHealth: BackupHealth = {
  store: '',
  keyFingerprint: null,
  state: 'starting',
  newestMs: null,
  behindMs: 0,
  trouble: null,
  provedMs: null,
  restoreMs: null,
  proofTrouble: null,
};

/**
 * Converts a copier report to health data. A failing copier may not know the latest backup time, so
 * it is kept from `before`.
 */
const toBackupHealth = (
  { store, keyFingerprint, report }: CopierReportMessage,
  before: BackupHealth | null,
): BackupHealth => ({
  store,
  keyFingerprint,
  state: report.state,
  newestMs: report.wallMs ?? before?.newestMs ?? null,
  behindMs: report.behindMs,
  trouble: report.trouble,
  provedMs: report.proof.atMs,
  restoreMs: report.proof.tookMs,
  proofTrouble: report.proof.trouble,
  warning: report.warning,
});

/** Resources that outlive individual node instances. */
type ProcessResources = {
  readonly logger: ProcessLogger;
  readonly host: ProcessHost;
  readonly limiter: ConnectionLimiter;
  readonly tls: NodeCertificates;
  readonly peers: PeerNetwork;
  readonly etcdEndpoints: readonly EtcdEndpoint[];
  readonly portBinder: PortBinder;
  readonly own: OwnAddress;
  readonly deriveEtcdUrls: () => readonly string[];
};

const keepAliveMs = 60_000;

class RunningDaemon implements Daemon {
  readonly #own: OwnAddress;
  readonly #addressFollower: AddressFollower | null;
  readonly #deriveEtcdUrls: () => readonly string[];
  /** The numeric address that was reserved. */
  readonly #listenAddress: string;
  #options: BudgetedOptions;
  readonly #logger: ProcessLogger;
  readonly #host: ProcessHost;
  readonly #connectionLimiter: ConnectionLimiter;
  /** Keeps the process alive. The components' timers do not, and at times no socket is open. */
  readonly #processKeepAliveTimer = setInterval(() => {}, keepAliveMs);
  readonly #tls: NodeCertificates;
  readonly #peers: PeerNetwork;
  readonly #etcdEndpoints: readonly EtcdEndpoint[];
  readonly #portBinder: PortBinder;
  #environment: SystemEnvironment | null = null;
  #web: WebListener | null = null;
  readonly #copier: CopierProcess | null;
  #instance: NodeInstance | ReplicaInstance | null = null;
  #supervising: Promise<void> = Promise.resolve();
  readonly #stopController = new AbortController();
  /** Ends the current instance, or its start. Aborted without a stop if the address has changed. */
  #instanceController = new AbortController();
  #pendingStop: Promise<void> | null = null;
  readonly #outcome = Promise.withResolvers<void>();
  readonly stopped: Promise<void> = this.#outcome.promise;

  constructor(
    options: BudgetedOptions,
    {
      logger,
      host,
      limiter,
      tls,
      peers,
      etcdEndpoints,
      portBinder,
      own,
      deriveEtcdUrls,
    }: ProcessResources,
    listenAddress: string,
  ) {
    this.#options = options;
    this.#logger = logger;
    this.#host = host;
    this.#connectionLimiter = limiter;
    this.#listenAddress = listenAddress;
    this.#own = own;
    this.#addressFollower = own instanceof AddressFollower ? own : null;
    this.#deriveEtcdUrls = deriveEtcdUrls;
    this.#tls = tls;
    this.#peers = peers;
    this.#etcdEndpoints = etcdEndpoints;
    this.#portBinder = portBinder;
    this.#copier = this.#createCopier(options);
    this.stopped.catch(() => {});
  }

  readonly logLevel = () => this.#logger.level;
  readonly setLogLevel: Daemon['setLogLevel'] = (level) => this.#logger.setLevel(level);

  get clusterId(): string | null {
    return this.#instance?.node.view().lineage?.clusterId ?? null;
  }

  async skipTime(ms: number, onSkipped: () => number): Promise<boolean> {
    const instance = this.#instance;
    const isRunning = instance instanceof NodeInstance && !this.#stopController.signal.aborted;
    return isRunning && skipTime(instance.node, ms, onSkipped);
  }

  get address(): string {
    return this.#own.address;
  }

  get webAddress(): string | null {
    return this.#web?.address() ?? null;
  }

  get etcdAddress(): string | null {
    return this.#options.etcdAdvertisedUrls?.[0]?.replace(/^https?:\/\//, '') ?? null;
  }

  async waitForEtcd(): Promise<boolean> {
    const getInstance = () => must(this.#instance, 'a started daemon has an instance');
    const instance = await waitForEtcd(getInstance, this.#stopController.signal);
    if (instance === null) return false;
    const { etcdAdvertisedUrls: urls = [], initialEtcdData } = this.#options;
    if (initialEtcdData) checkEtcdSource(instance.node.view(), initialEtcdData);
    logEtcdReady(this.#logger, instance, urls);
    return true;
  }

  reloadCertificates(): void {
    this.#tls.reload();
  }

  async start(): Promise<void> {
    this.#tls.start();
    this.#followAddress();
    try {
      this.#instance = await this.#startInstance([], false);
      // A move restarts the instance, which would lose the data of a node in memory.
      const { dataDirectory, disk, followsMemberList } = this.#options;
      if (dataDirectory === null || disk !== undefined || followsMemberList)
        this.#addressFollower?.stop();
      this.#web = await this.#startWeb(this.#instance);
      await this.#host.startMeasuringDisk();
    } catch (error) {
      this.#addressFollower?.stop();
      await this.#instance?.stop();
      this.#tls.stop();
      clearInterval(this.#processKeepAliveTimer);
      throw await this.#explain(error);
    }
    this.#copier?.start();
    const cleanUp = () => {
      this.#addressFollower?.stop();
      this.#copier?.stop();
      this.#portBinder.release();
      clearInterval(this.#processKeepAliveTimer);
      this.#tls.stop();
    };
    this.stopped.then(cleanUp, cleanUp);
    this.#supervising = this.#supervise(this.#instance);
  }

  #followAddress(): void {
    this.#addressFollower?.start({
      listPeers: () => this.#instance?.node.otherAddresses() ?? null,
      prepareMove: (address) =>
        this.#tls.main?.certificates.trySetAddress(address) === false
          ? "this node's certificate is not valid for that address; replace it"
          : null,
      onMoved: () => {
        this.#options = { ...this.#options, etcdAdvertisedUrls: this.#deriveEtcdUrls() };
        this.#copier?.restart();
        this.#instanceController.abort();
      },
    });
  }

  #createCopier({ backup, clusterName, logFormat, secrets }: DaemonOptions): CopierProcess | null {
    if (backup === undefined) return null;
    this.#host.backupHealth = initialBackupHealth;
    const certificates = this.#tls.main?.certificates;
    const getKeeper = () =>
      this.#instance instanceof NodeInstance ? this.#instance.conflictKeeper : null;
    const copier = new CopierProcess({
      getConfig: () => ({
        backup,
        listen: this.#listenAddress,
        address: this.address,
        clusterName,
        dataDirectory: getRealDirectory(this.#options),
        secret: secrets.rw || (secrets.copier ?? ''),
        logLevel: this.#logger.level,
        ...(logFormat === 'etcd-json' && { logFormat }),
        tls: certificates?.getDialCertificates() ?? null,
        conflict: getKeeper()?.record ?? null,
      }),
      alarms: this.#host.alarms,
      clock: systemClock(),
      logger: this.#logger,
      ...(this.#options.writeLog && { onLogLine: this.#logger.output.writeLine }),
      onReport: (message) => {
        getKeeper()?.onReport(message.report);
        this.#host.backupHealth = toBackupHealth(message, this.#host.backupHealth);
      },
    });
    certificates?.onChange(() =>
      copier.send({ kind: 'tls', tls: certificates.getDialCertificates() }),
    );
    return copier;
  }

  stop(withAll = false): Promise<void> {
    this.#pendingStop ??= this.#stopAll(withAll);
    return this.#pendingStop;
  }

  async #stopAll(withAll: boolean): Promise<void> {
    this.#stopController.abort();
    this.#addressFollower?.stop();
    this.#host.stop();
    this.#portBinder.release();
    this.#logger.info({ address: this.address }, 'stopping');
    this.#web?.stop();
    if (this.#instance instanceof NodeInstance) await this.#instance.stop(withAll);
    else await this.#instance?.stop();
    // The next instance may have been starting.
    await this.#supervising;
    // That instance may have started a new web view.
    this.#web?.stop();
    this.#logger.info({ address: this.address }, 'stopped');
    this.#outcome.resolve();
  }

  /** Allows the web view's pages to call this node, whichever port the web view uses. */
  get #browserRules(): BrowserRules {
    const { browsers = { origins: [], hosts: [] }, program } = this.#options;
    const webPort = () => (this.webAddress === null ? null : getAddressPort(this.webAddress));
    // etcd clients dial the advertised URL from the member list, often without credentials.
    const advertised = listUrlHosts(this.#options.etcdAdvertisedUrls ?? []);
    return { ...browsers, hosts: [...this.#hostNames, ...advertised], program, webPort };
  }

  /** The names of `--allow-host`, and those names of this node that a port on loopback would reject. */
  get #hostNames(): readonly string[] {
    const { browsers, listen } = this.#options;
    const own = [...listMachineNames(), ...[listen, this.address].map(toHostName)];
    return [...(browsers?.hosts ?? []), ...own.filter(isClaimableHostName)];
  }

  /** Starts an instance that stops when the address changes. A change during the start repeats it. */
  async #startInstance(
    joinAddresses: readonly string[],
    isRejoining: boolean,
    rejoinNote: InstanceDeps['rejoinNote'] = null,
  ): Promise<NodeInstance | ReplicaInstance> {
    for (;;) {
      this.#instanceController.abort();
      this.#instanceController = new AbortController();
      forwardAbort(this.#instanceController, this.#stopController.signal);
      const { signal: shutdownSignal } = this.#instanceController;
      const hasMoved = () => shutdownSignal.aborted && !this.#stopController.signal.aborted;
      try {
        const start = { joinAddresses, isRejoining, rejoinNote, shutdownSignal };
        const instance = await this.#startAtCurrentAddress(start);
        if (!hasMoved()) {
          // The node is back within seconds, so it hands over nothing.
          onAbort(shutdownSignal, () => void (hasMoved() && instance.stop(true)));
          return instance;
        }
        await instance.stop(true);
      } catch (error) {
        if (!hasMoved()) throw error;
      }
    }
  }

  async #startAtCurrentAddress(
    start: Pick<InstanceDeps, 'isRejoining' | 'joinAddresses' | 'rejoinNote' | 'shutdownSignal'>,
  ): Promise<NodeInstance | ReplicaInstance> {
    const copier = this.#copier;
    const { backup, disk } = this.#options;
    const addresses = {
      main: this.#listenAddress,
      etcd: this.#etcdEndpoints,
      portBinder: this.#portBinder,
    };
    const system = createSystemEnvironment(
      addresses,
      this.#host,
      this.#connectionLimiter,
      { tls: this.#tls.main, peers: this.#peers },
      this.#browserRules,
      this.#options,
    );
    let lockedDisk: Disk | undefined;
    const protect = async () =>
      lockedDisk && protectDirectory(lockedDisk, this.#options, this.#logger);
    this.#environment = {
      ...system,
      openDisk: async (directory) =>
        disk ??
        afterLock(await system.openDisk(directory), (locked) => {
          lockedDisk = locked;
          return protect();
        }),
      ...(backup &&
        copier && {
          backup: {
            openStore: () => openBackupStore(backup, process.env, getRealDirectory(this.#options)),
            flush: () => copier.flush(),
            searchValues: createForkedSearch(copier.childSettings),
            copier,
            keep: formatBackupKeep(backup.keep),
          },
        }),
    };
    // A removed node must rejoin its cluster, not bootstrap another one.
    const { founders: _, initialEtcdData: __, ...rejoinOptions } = this.#options;
    const loading = new LoadingListener({
      addresses,
      clock: systemClock(),
      logger: this.#logger,
      tls: this.#tls.main,
    });
    const deps: InstanceDeps = {
      env: loading.attachTo(this.#environment),
      options: start.isRejoining ? rejoinOptions : this.#options,
      address: this.address,
      logger: this.#logger,
      ...start,
    };
    const { onInstanceStarted, isReplica } = this.#options;
    const starting = isReplica === true ? ReplicaInstance.start(deps) : startNodeInstance(deps);
    const instance = await starting.finally(() => loading.stop());
    // A new node has only now taken its directory.
    await protect();
    if (lockedDisk) await recordBackup(lockedDisk, this.#options, this.#logger);
    onInstanceStarted?.(instance.node.id);
    return instance;
  }

  /**
   * Starts a new instance whenever one ends while the daemon runs. A removed node rejoins as a
   * spare under a new id.
   */
  async #supervise(first: NodeInstance | ReplicaInstance): Promise<void> {
    let instance = first;
    try {
      for (;;) {
        const end = await instance.ended;
        if (end.kind === 'stopped' && end.failure) return this.#outcome.reject(end.failure);
        if (this.#stopController.signal.aborted) return;
        this.#web?.stop();
        const formerId = instance.node.status().id;
        instance = await (end.kind === 'removed'
          ? this.#startInstance(end.joinAddresses, true)
          : this.#startInstance([], false, end.kind === 'restart' ? end.rejoinNote : null));
        this.#instance = instance;
        // A conflict of the data that was set aside, which may be a copy's, must not reach this cluster.
        const isLogSetAside = end.kind === 'restart' && end.isLogSetAside === true;
        if (instance.node.status().id !== formerId || isLogSetAside) this.#copier?.restart();
        // `stop` was called during the start and could not see this instance.
        if (this.#stopController.signal.aborted) return await instance.stop();
        this.#web = await this.#startWeb(instance);
      }
    } catch (error) {
      if (!this.#stopController.signal.aborted) this.#outcome.reject(await this.#explain(error));
    }
  }

  #explain(error: unknown): Promise<unknown> {
    const { dataDirectory, disk } = this.#options;
    return explainFullDisk(error, disk?.name ?? dataDirectory);
  }

  async #startWeb(instance: NodeInstance | ReplicaInstance): Promise<WebListener | null> {
    const { web, webEdit = false, isWebAddressExplicit } = this.#options;
    if (web === null) return null;
    const start = async (address: string) => {
      const webListener = new WebListener({
        address,
        portBinder: this.#portBinder,
        server: instance.server,
        metrics: this.#environment?.metrics() ?? null,
        clock: systemClock(),
        logger: this.#logger,
        nodeAddress: () => this.address,
        allowedHosts: this.#hostNames,
        allowsEditing: webEdit,
        saveSeconds: this.#environment?.logWriteSeconds ?? null,
        limiter: this.#connectionLimiter,
        tls: this.#tls.main,
      });
      await webListener.start();
      return webListener;
    };
    const webListener =
      web === 'default'
        ? await startOnNextFreePort(getAddressHost(this.#listenAddress), start)
        : await start(web);
    this.#logger.info(
      {
        web: webListener.address(),
        default: !isWebAddressExplicit,
        ...(webEdit && { edit: true }),
      },
      'web view',
    );
    return webListener;
  }
}
