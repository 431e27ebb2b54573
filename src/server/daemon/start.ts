import { oddityOf } from '../../base/index.ts';
import {
  hostOf,
  LogOutput,
  openFilesMax,
  type ProcessLogger,
  pinoLogger,
  portOf,
  setOpenFilesAlarms,
  systemClock,
} from '../../io/system/index.ts';
import { Certificates } from '../../io/tls/index.ts';
import type { BackupHealth } from '../../protocol/native/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import { type ListenerTls, Places, WebListener } from '../api/listeners/index.ts';
import { knowsSuccessor } from '../backup/index.ts';
import { hintsOf, Life, type LifeParts, ReplicaLife } from '../lifecycle/index.ts';
import {
  advertisedAddress,
  claimAddresses,
  onNextFreePort,
  publishedAddress,
  whyUnreachable,
} from './address.ts';
import { type CopierNews, CopierProcess } from './copier-process.ts';
import { oddName, refuseFolderOfFolders } from './folder.ts';
import { ProcessHost } from './host.ts';
import { type BudgetedOptions, withMemoryBudget } from './memory.ts';
import type { Daemon, DaemonOptions, DaemonTls } from './options.ts';
import { openVault } from './vault.ts';
import { type RealWorld, realWorld } from './world.ts';

/**
 * Starts a node: checks its address, recovers its data, and then bootstraps, attaches to or resumes
 * a cluster. Resolves once the node accepts requests.
 *
 * @throws ClusterError describing the cause. Nothing is left running.
 */
export async function startDaemon(options: DaemonOptions): Promise<Daemon> {
  const output = new LogOutput(options.writeLog);
  const logger = pinoLogger(options.logLevel, {}, options.logForm ?? 'json', output);
  for (const [name, secret] of Object.entries(options.secrets)) {
    const oddity = oddityOf(secret);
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
  if (options.dataFolder !== null) {
    const { dataFolder: data } = options;
    const oddity = oddName(data);
    if (oddity !== null)
      logger.error({ data, oddity }, 'creating a new data directory with an unusual name');
    await refuseFolderOfFolders(data);
  }
  const { web } = options;
  const wanted = web === null || web === 'default' ? [] : [web];
  const [listen = options.listen] = await claimAddresses([options.listen, ...wanted]);
  const { advertise: told } = options;
  const members = hintsOf(options);
  const address =
    told === undefined ? publishedAddress(listen, members) : advertisedAddress(told, listen);
  const why = whyUnreachable(address, told ?? options.listen, members);
  if (why !== null) logger.error({ address, why }, 'other machines cannot reach this node');
  const { dataFolder } = options;
  const host = new ProcessHost({ clock: systemClock(), logger, dataFolder });
  const tls = openTls(options.tls, address, logger, host);
  setOpenFilesAlarms(host.alarms);
  const budgeted = withMemoryBudget(options, logger);
  const places = new Places({
    connectionsMax: budgeted.memory.connections,
    openFilesMax: openFilesMax(),
    alarms: host.alarms,
    perAddressMax: options.clientsPerAddress,
  });
  const daemon = new RunningDaemon(budgeted, { logger, host, places, tls }, listen, address);
  await daemon.start();
  return daemon;
}

/** @throws ERR_BAD_ARGUMENT naming the file and the problem. */
function openTls(
  tls: DaemonTls | null,
  address: string,
  logger: ProcessLogger,
  { alarms }: ProcessHost,
): ListenerTls | null {
  if (tls === null) return null;
  const { clientsCertified, ...files } = tls;
  const certificates = new Certificates({ files, address, clock: systemClock(), logger, alarms });
  return { certificates, clientsCertified };
}

/** Reported until the copier's first report arrives. */
const noBackupYet: BackupHealth = {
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
const backupHealthOf = (
  { store, keyFingerprint, report }: CopierNews,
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
type OfProcess = {
  readonly logger: ProcessLogger;
  readonly host: ProcessHost;
  readonly places: Places;
  readonly tls: ListenerTls | null;
};

const aliveMs = 60_000;

class RunningDaemon implements Daemon {
  readonly address: string;
  /** A numeric address that was free when it was checked. */
  readonly #listen: string;
  readonly #options: BudgetedOptions;
  readonly #logger: ProcessLogger;
  readonly #host: ProcessHost;
  readonly #places: Places;
  /** Keeps the process alive. The components' timers do not, and at times no socket is open. */
  readonly #alive = setInterval(() => {}, aliveMs);
  readonly #tls: ListenerTls | null;
  #world: RealWorld | null = null;
  #web: WebListener | null = null;
  readonly #copier: CopierProcess | null;
  #life: Life | ReplicaLife | null = null;
  #following: Promise<void> = Promise.resolve();
  readonly #stop = new AbortController();
  #stopped: Promise<void> | null = null;
  #resolve!: () => void;
  #reject!: (error: unknown) => void;
  readonly done: Promise<void>;

  constructor(
    options: BudgetedOptions,
    { logger, host, places, tls }: OfProcess,
    listen: string,
    address: string,
  ) {
    this.#options = options;
    this.#logger = logger;
    this.#host = host;
    this.#places = places;
    this.#listen = listen;
    this.address = address;
    this.#tls = tls;
    this.#copier = this.#copierOf(options);
    this.done = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.done.catch(() => {});
  }

  readonly logLevel = () => this.#logger.level;
  readonly setLogLevel: Daemon['setLogLevel'] = (level) => this.#logger.setLevel(level);

  get webAddress(): string | null {
    return this.#web?.address() ?? null;
  }

  reload(): void {
    this.#tls?.certificates.reload();
  }

  async start(): Promise<void> {
    this.#tls?.certificates.start();
    try {
      this.#life = await this.#begin([], false);
      this.#web = await this.#startWeb(this.#life);
      await this.#host.start();
    } catch (error) {
      await this.#life?.stop();
      this.#tls?.certificates.stop();
      clearInterval(this.#alive);
      throw error;
    }
    this.#copier?.start();
    const over = () => {
      this.#copier?.stop();
      clearInterval(this.#alive);
      this.#tls?.certificates.stop();
    };
    this.done.then(over, over);
    this.#following = this.#follow(this.#life);
  }

  #copierOf({ backup, clusterName, secrets }: DaemonOptions): CopierProcess | null {
    if (backup === undefined) return null;
    this.#host.backupHealth = noBackupYet;
    const { address } = this;
    const certificates = this.#tls?.certificates;
    const copier = new CopierProcess({
      orders: () => ({
        backup,
        listen: this.#listen,
        address,
        clusterName,
        secret: secrets.rw,
        logLevel: this.#logger.level,
        tls: certificates?.dialTexts() ?? null,
      }),
      alarms: this.#host.alarms,
      clock: systemClock(),
      logger: this.#logger,
      ...(this.#options.writeLog && { takeLine: this.#logger.output.line }),
      told: (news) => {
        const { report } = news;
        if (knowsSuccessor(report)) this.#life?.node.superseded(report.successor?.why ?? null);
        this.#life?.node.copierReported(report.progress);
        this.#host.backupHealth = backupHealthOf(news, this.#host.backupHealth);
      },
    });
    certificates?.onChange(() => copier.send({ kind: 'tls', tls: certificates.dialTexts() }));
    return copier;
  }

  stop(withAll = false): Promise<void> {
    this.#stopped ??= this.#stopAll(withAll);
    return this.#stopped;
  }

  async #stopAll(withAll: boolean): Promise<void> {
    this.#stop.abort();
    this.#host.stop();
    this.#logger.info({ address: this.address }, 'stopping');
    this.#web?.stop();
    if (this.#life instanceof Life) await this.#life.stop(withAll);
    else await this.#life?.stop();
    // The next instance may have been starting.
    await this.#following;
    // That instance may have started a new web view.
    this.#web?.stop();
    this.#logger.info({ address: this.address }, 'stopped');
    this.#resolve();
  }

  /** Allows the web view's pages to call this node, whichever port the web view uses. */
  get #browsers(): BrowserRules {
    const { browsers = { origins: [], hosts: [] } } = this.#options;
    const webPort = () => (this.webAddress === null ? null : portOf(this.webAddress));
    return { ...browsers, webPort };
  }

  async #begin(through: readonly string[], mustAttach: boolean): Promise<Life | ReplicaLife> {
    const copier = this.#copier;
    const { backup } = this.#options;
    this.#world = {
      ...realWorld(
        this.#listen,
        this.#host,
        this.#places,
        this.#tls,
        this.#browsers,
        this.#options.memory,
      ),
      ...(backup &&
        copier && {
          backup: {
            vault: () => openVault(backup.url, backup.keyFile, process.env),
            lastCopy: () => copier.flush(),
            copier,
          },
        }),
    };
    // A removed node must rejoin its cluster, not bootstrap another one.
    const { founders: _, ...ofLater } = this.#options;
    const parts: LifeParts = {
      world: this.#world,
      options: mustAttach ? ofLater : this.#options,
      address: this.address,
      logger: this.#logger,
      through,
      mustAttach,
      stopping: this.#stop.signal,
    };
    const { began, isReplica } = this.#options;
    const life = await (isReplica === true ? ReplicaLife.begin(parts) : Life.begin(parts));
    began?.(life.node.id);
    return life;
  }

  /**
   * Starts a new instance whenever one ends without being stopped. A removed node rejoins as a
   * spare under a new id.
   */
  async #follow(first: Life | ReplicaLife): Promise<void> {
    let life = first;
    try {
      for (;;) {
        const end = await life.ended;
        if (end.kind === 'stopped' || this.#stop.signal.aborted) return;
        this.#web?.stop();
        life = await (end.kind === 'again'
          ? this.#begin([], false)
          : this.#begin(end.through, true));
        this.#life = life;
        // `stop` was called during the start and could not see this instance.
        if (this.#stop.signal.aborted) return await life.stop();
        this.#web = await this.#startWeb(life);
      }
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#reject(error);
    }
  }

  async #startWeb(life: Life | ReplicaLife): Promise<WebListener | null> {
    const { web, webExplicit } = this.#options;
    if (web === null) return null;
    const start = async (address: string) => {
      const webListener = new WebListener({
        address,
        server: life.server,
        metrics: this.#world?.metrics() ?? null,
        clock: systemClock(),
        logger: this.#logger,
        nodeAddress: () => this.address,
        hosts: this.#options.browsers?.hosts ?? [],
        saveSeconds: this.#world?.saveSeconds ?? null,
        places: this.#places,
        tls: this.#tls,
      });
      await webListener.start();
      return webListener;
    };
    const webListener =
      web === 'default' ? await onNextFreePort(hostOf(this.#listen), start) : await start(web);
    this.#logger.info({ web: webListener.address(), default: !webExplicit }, 'web view');
    return webListener;
  }
}
