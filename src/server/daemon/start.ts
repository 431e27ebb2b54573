import { randomUUID } from 'node:crypto';
import { ClusterError, diagnoseSecret, getAdvice, must } from '../../base/index.ts';
import {
  getAddressHost,
  getAddressPort,
  LogOutput,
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
import { getStoreVerdict, knowsSuccessor } from '../backup/index.ts';
import {
  checkEtcdSource,
  type InstanceDeps,
  NodeInstance,
  ReplicaInstance,
  startNodeInstance,
} from '../lifecycle/index.ts';
import {
  chooseAdvertisedAddress,
  explainUnreachable,
  resolveAdvertisedAddress,
  startOnNextFreePort,
} from './address.ts';
import { openBackupStore } from './backup-store.ts';
import { type BudgetedOptions, withMemoryBudget } from './budget.ts';
import { findClusterName } from './cluster-name.ts';
import { CopierProcess, type CopierReportMessage } from './copier-process.ts';
import { explainSuspiciousName, rejectMistakenDirectory } from './data-directory.ts';
import { explainFullDisk } from './directory-sizes.ts';
import { createSystemEnvironment, type SystemEnvironment } from './environment.ts';
import { deriveClientUrls, listEtcdPorts, listUrlHosts, toEtcdEndpoint } from './etcd-ports.ts';
import { logEtcdReady, waitForEtcd } from './etcd-readiness.ts';
import { ProcessHost } from './host.ts';
import { listMemberAddresses, listOwnCandidates } from './host-network.ts';
import { verifyInstallation } from './installation.ts';
import { LoadingListener } from './loading-listener.ts';
import type { Daemon, DaemonOptions } from './options.ts';
import { PeerNetwork } from './peers/peer-network.ts';
import { createForkedSearch } from './search-process.ts';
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
  }
  const { program, web } = options;
  const advice = getAdvice(program);
  const webAddresses = web === null || web === 'default' ? [] : [web];
  const etcdPorts = listEtcdPorts(options);
  const etcdAddresses = etcdPorts.map((port) => port.address);
  // Claim the ports before writing anything, so that a conflict leaves no files behind.
  const claimed = await portBinder.claim([options.listen, ...etcdAddresses, ...webAddresses]);
  const [listen = options.listen] = claimed;
  const boundWeb = claimed[1 + etcdPorts.length] ?? web;
  const boundPorts = etcdPorts.map((port, i) => ({ ...port, boundAddress: claimed[i + 1] ?? '' }));
  const { advertise: configured } = options;
  const members = await listMemberAddresses(options);
  // A cluster from before `tls-authority` may depend on the IPv4 address that it has always had.
  const mayChangeFamily = options.tls !== null && 'authority' in options.tls;
  const address =
    configured === undefined
      ? chooseAdvertisedAddress(
          listen,
          members,
          await listOwnCandidates(listen, members, mayChangeFamily),
        )
      : resolveAdvertisedAddress(configured, listen);
  const reason = explainUnreachable(address, configured ?? options.listen, members, advice);
  if (reason !== null)
    logger.error({ address, why: reason }, 'other machines cannot reach this node');
  const host = new ProcessHost({ clock: systemClock(), logger, dataDirectory, program });
  const etcdAdvertisedUrls =
    options.etcdAdvertisedUrls ?? deriveClientUrls(boundPorts, { listen, address }, logger, advice);
  const etcdHosts = listUrlHosts(etcdAdvertisedUrls);
  const peers: PeerNetwork = await PeerNetwork.open({
    options,
    address,
    dataDirectory,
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
    address,
    boundAddresses: claimed.filter((_, i) => etcdPorts[i - 1]?.isUnix !== true),
    etcdHosts,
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
  const resources = { logger, host, limiter, tls, peers, etcdEndpoints, portBinder };
  const secrets = { ...options.secrets, ...(options.backup && { copier: randomUUID() }) };
  const daemon = new RunningDaemon(
    { ...budgeted, clusterName, etcdAdvertisedUrls, secrets, web: boundWeb },
    resources,
    listen,
    address,
  );
  await daemon.start();
  return daemon;
}

/** Returns the data directory, unless the node keeps its data in memory. */
const getRealDirectory = ({ disk, dataDirectory }: DaemonOptions): string | null =>
  disk === undefined ? dataDirectory : null;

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
};

const keepAliveMs = 60_000;

class RunningDaemon implements Daemon {
  readonly address: string;
  /** The numeric address that was claimed. */
  readonly #listenAddress: string;
  readonly #options: BudgetedOptions;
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
  #pendingStop: Promise<void> | null = null;
  #resolveStopped!: () => void;
  #rejectStopped!: (error: unknown) => void;
  readonly stopped: Promise<void>;

  constructor(
    options: BudgetedOptions,
    { logger, host, limiter, tls, peers, etcdEndpoints, portBinder }: ProcessResources,
    listenAddress: string,
    address: string,
  ) {
    this.#options = options;
    this.#logger = logger;
    this.#host = host;
    this.#connectionLimiter = limiter;
    this.#listenAddress = listenAddress;
    this.address = address;
    this.#tls = tls;
    this.#peers = peers;
    this.#etcdEndpoints = etcdEndpoints;
    this.#portBinder = portBinder;
    this.#copier = this.#createCopier(options);
    this.stopped = new Promise((resolve, reject) => {
      this.#resolveStopped = resolve;
      this.#rejectStopped = reject;
    });
    this.stopped.catch(() => {});
  }

  readonly logLevel = () => this.#logger.level;
  readonly setLogLevel: Daemon['setLogLevel'] = (level) => this.#logger.setLevel(level);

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
    try {
      this.#instance = await this.#startInstance([], false);
      this.#web = await this.#startWeb(this.#instance);
      await this.#host.startMeasuringDisk();
    } catch (error) {
      await this.#instance?.stop();
      this.#tls.stop();
      clearInterval(this.#processKeepAliveTimer);
      throw await this.#explain(error);
    }
    this.#copier?.start();
    const cleanUp = () => {
      this.#copier?.stop();
      this.#portBinder.release();
      clearInterval(this.#processKeepAliveTimer);
      this.#tls.stop();
    };
    this.stopped.then(cleanUp, cleanUp);
    this.#supervising = this.#supervise(this.#instance);
  }

  #createCopier({ backup, clusterName, logFormat, secrets }: DaemonOptions): CopierProcess | null {
    if (backup === undefined) return null;
    this.#host.backupHealth = initialBackupHealth;
    const { address } = this;
    const certificates = this.#tls.main?.certificates;
    const copier = new CopierProcess({
      getConfig: () => ({
        backup,
        listen: this.#listenAddress,
        address,
        clusterName,
        dataDirectory: getRealDirectory(this.#options),
        secret: secrets.rw || (secrets.copier ?? ''),
        logLevel: this.#logger.level,
        ...(logFormat === 'etcd-json' && { logFormat }),
        tls: certificates?.getDialCertificates() ?? null,
      }),
      alarms: this.#host.alarms,
      clock: systemClock(),
      logger: this.#logger,
      ...(this.#options.writeLog && { onLogLine: this.#logger.output.writeLine }),
      onReport: (message) => {
        const { report } = message;
        if (knowsSuccessor(report))
          this.#instance?.node.setSuperseded(report.successor?.why ?? null);
        this.#instance?.node.onCopierReport(report.progress, getStoreVerdict(report));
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
    this.#resolveStopped();
  }

  /** Allows the web view's pages to call this node, whichever port the web view uses. */
  get #browserRules(): BrowserRules {
    const { browsers = { origins: [], hosts: [] }, program } = this.#options;
    const webPort = () => (this.webAddress === null ? null : getAddressPort(this.webAddress));
    // etcd clients dial the advertised URL from the member list, often without credentials.
    const advertised = listUrlHosts(this.#options.etcdAdvertisedUrls ?? []);
    return { ...browsers, hosts: [...browsers.hosts, ...advertised], program, webPort };
  }

  async #startInstance(
    joinAddresses: readonly string[],
    isRejoining: boolean,
    rejoinNote: InstanceDeps['rejoinNote'] = null,
  ): Promise<NodeInstance | ReplicaInstance> {
    const copier = this.#copier;
    const { backup, disk } = this.#options;
    const addresses = {
      main: this.#listenAddress,
      etcd: this.#etcdEndpoints,
      portBinder: this.#portBinder,
    };
    this.#environment = {
      ...createSystemEnvironment(
        addresses,
        this.#host,
        this.#connectionLimiter,
        { tls: this.#tls.main, peers: this.#peers },
        this.#browserRules,
        this.#options,
      ),
      ...(disk && { openDisk: async () => disk }),
      ...(backup &&
        copier && {
          backup: {
            openStore: () => openBackupStore(backup, process.env, getRealDirectory(this.#options)),
            flush: () => copier.flush(),
            searchValues: createForkedSearch(copier.childSettings),
            copier,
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
      options: isRejoining ? rejoinOptions : this.#options,
      address: this.address,
      logger: this.#logger,
      joinAddresses,
      isRejoining,
      rejoinNote,
      shutdownSignal: this.#stopController.signal,
    };
    const { onInstanceStarted, isReplica } = this.#options;
    const starting = isReplica === true ? ReplicaInstance.start(deps) : startNodeInstance(deps);
    const instance = await starting.finally(() => loading.stop());
    onInstanceStarted?.(instance.node.id);
    return instance;
  }

  /**
   * Starts a new instance whenever one ends without being stopped. A removed node rejoins as a
   * spare under a new id.
   */
  async #supervise(first: NodeInstance | ReplicaInstance): Promise<void> {
    let instance = first;
    try {
      for (;;) {
        const end = await instance.ended;
        if (end.kind === 'stopped' && end.failure) return this.#rejectStopped(end.failure);
        if (end.kind === 'stopped' || this.#stopController.signal.aborted) return;
        this.#web?.stop();
        instance = await (end.kind === 'restart'
          ? this.#startInstance([], false, end.rejoinNote)
          : this.#startInstance(end.joinAddresses, true));
        this.#instance = instance;
        // `stop` was called during the start and could not see this instance.
        if (this.#stopController.signal.aborted) return await instance.stop();
        this.#web = await this.#startWeb(instance);
      }
    } catch (error) {
      if (!this.#stopController.signal.aborted) this.#rejectStopped(await this.#explain(error));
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
        allowedHosts: this.#options.browsers?.hosts ?? [],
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
