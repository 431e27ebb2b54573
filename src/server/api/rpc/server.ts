import {
  type ClientBudget,
  ClusterError,
  type ErrorCode,
  etcdApiVersion,
  InternalErrors,
  limits,
  sanitiseProgramName,
  tooOldAdvice,
  unlimitedBudget,
  unmapIpv4Address,
  utf8,
} from '../../../base/index.ts';
import {
  type ClusterEvaluation,
  firstObstacle,
  formatObstacle,
  type Obstacle,
} from '../../../core/health/index.ts';
import { compileGlob, type Glob } from '../../../core/paths/index.ts';
import { type Command, CursorCache, enablesEtcdAuth } from '../../../core/tree/index.ts';
import type { Clock, Host, Logger, PasswordHasher, Random } from '../../../io/interfaces/index.ts';
import {
  type ClientHello,
  type NodeHealth,
  nativeProtocol,
  type OldSecret,
  type ServerHello,
} from '../../../protocol/native/index.ts';
import { type Cancel, type NodeHandle, Scheduler } from '../../node/index.ts';
import { AccountUsages } from './account-limits/account-usage.ts';
import { Authenticator, type AuthResult, type PendingAuth } from './auth/authenticator.ts';
import { NodeAdmission, type NodeAdmissionDeps, type PossibleNode } from './auth/node-admission.ts';
import { PermissionWatcher } from './auth/permission-watcher.ts';
import type { ClientPermissions } from './auth/permissions.ts';
import { explainWrongSecret } from './auth/wrong-secret.ts';
import {
  ClientConnection,
  type ClientConnectionDeps,
  defaultServerLimits,
  type ServerLimits,
  type WaitCounter,
} from './common/client-connection.ts';
import type { ReplicaByConnection } from './common/feed-readers.ts';
import { evaluateClusterHealth, getNodeHealth } from './common/health.ts';
import { listObstacles } from './common/obstacles.ts';
import { type ClientPort, disconnectAccount } from './common/open-connections.ts';
import { listExpectedReplicas } from './common/replica-records.ts';
import { RequestCounts } from './common/request-counts.ts';
import { ConfigFollowers } from './config/followers.ts';
import { LeaseHolders } from './config/lease-holders.ts';
import { ConfigSurveyor } from './config/surveyor.ts';
import { LegacySession, type LegacySink } from './legacy/session.ts';
import { type ClientMemory, MemoryAccount } from './memory/account.ts';
import { estimates } from './memory/estimates.ts';
import { getLeaderAddress, type MemberReport, type NodeInfo } from './native/answers.ts';
import { NativeSession, type NativeSink, type PageAccess } from './native/session.ts';

export type ServerDeps = NodeAdmissionDeps & {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * Returns the SHA-256 hash of a string in hexadecimal. If absent, client accounts are disabled.
   */
  readonly sha256?: (text: string) => string;
  readonly passwordHasher?: PasswordHasher | undefined;
  readonly etcdTokenTtlMs?: number | undefined;
  /** The information that `status` reports in addition to the node's own state. */
  readonly nodeInfo: NodeInfo;
  /** Changes to files that match these globs are audited, in addition to those below `/ctl`. */
  readonly auditedGlobs?: readonly string[] | undefined;
  /** Default: `limits.etcdWatchProgressMs`. */
  readonly etcdProgressMs?: number | undefined;
  /** Default: `etcdApiVersion`. */
  readonly reportedEtcdVersion?: string | undefined;
  /** Overrides of the default limits, from flags or tests. */
  readonly limits?: Partial<ServerLimits>;
  /** Default: that of `unlimitedBudget`. */
  readonly clientBudget?: Partial<ClientBudget> | undefined;
  /** See `InternalErrors`. */
  readonly shouldRethrow?: boolean | undefined;
};

/** The result of a native handshake: the server's hello and, on success, a session. */
export type HandshakeResult =
  | { readonly hello: Extract<ServerHello, { kind: 'welcome' }>; readonly session: NativeSession }
  | {
      readonly hello: Extract<ServerHello, { kind: 'refused' }>;
      readonly session: null;
      /** How long to delay the rejection. */
      readonly delayMs: number;
      /** If present, a password is being verified: instead of rejecting, repeat the handshake when this calls back. */
      readonly wait?: PendingAuth['wait'];
    };

/** Creates a session for each connection and holds the state that sessions share. */
export class Server {
  readonly #deps: ServerDeps;
  readonly limits: ServerLimits;
  readonly #authenticator: Authenticator;
  readonly #permissionWatcher: PermissionWatcher;
  readonly nodeAdmission: NodeAdmission;
  /**
   * The scheduler for long reads. It is shared with the web view, so that all reads have one time
   * budget.
   */
  readonly scheduler: Scheduler;
  readonly requestCounts = new RequestCounts();
  /**
   * Reports unexpected exceptions. It is shared with the listeners, so that one metric counts them
   * all.
   */
  readonly errors: InternalErrors;
  /** The memory of the clients of all protocols. */
  readonly memory: MemoryAccount;
  readonly accountUsages: AccountUsages;
  readonly waitCounter: WaitCounter = { waitCount: 0, refusedCount: 0 };
  readonly #replicas: ReplicaByConnection = new Map();
  readonly #configFollowers: ConfigFollowers;
  readonly #leaseHolders: LeaseHolders;
  readonly configSurveyor: ConfigSurveyor;
  readonly #auditedGlobs: readonly Glob[];
  /** The listeners that accept clients. */
  readonly clientPorts = new Set<ClientPort>();
  /** Caches the positions of offset-based listings for all clients. */
  readonly #cursors: CursorCache;

  constructor(deps: ServerDeps) {
    this.#deps = deps;
    this.#auditedGlobs = (deps.auditedGlobs ?? []).flatMap((text) => compileGlob(text) ?? []);
    this.limits = { ...defaultServerLimits, ...deps.limits };
    this.errors = new InternalErrors(deps);
    const budget = { ...unlimitedBudget.clients, ...deps.clientBudget };
    this.memory = new MemoryAccount({ ...deps, budget, errors: this.errors });
    this.#cursors = new CursorCache(Math.min(limits.cursorBytesMax, budget.results));
    this.accountUsages = new AccountUsages({
      ...deps,
      // The writes of other clients need the same memory.
      delayedBytesMax: budget.requests / 4,
      disconnect: (name, isOnlyRevoked) => disconnectAccount(this.clientPorts, name, isOnlyRevoked),
    });
    this.#authenticator = new Authenticator({
      ...deps,
      accountUsages: this.accountUsages,
      errors: this.errors,
      wallMs: deps.nodeInfo.host?.wallClockMs,
    });
    this.#permissionWatcher = new PermissionWatcher({ ...deps, errors: this.errors });
    this.nodeAdmission = new NodeAdmission(deps, this.anonymousPermissions);
    this.scheduler = new Scheduler(deps.clock, this.limits.scanSliceSteps);
    const followers = new ConfigFollowers(deps.clock, deps.node);
    this.#configFollowers = followers;
    if (deps.node.status().boot > 1) followers.expectReturns();
    this.#leaseHolders = new LeaseHolders(deps.node, budget.results);
    this.configSurveyor = new ConfigSurveyor({
      ...deps,
      replicas: this.#replicas,
      followers,
      leaseHolders: this.#leaseHolders,
    });
  }

  /** The process that hosts the node, or `null` if there is none. */
  get host(): Host | null {
    return this.#deps.nodeInfo.host ?? null;
  }

  get version(): string {
    return this.#deps.nodeInfo.version;
  }

  get node(): NodeHandle {
    return this.#deps.node;
  }

  get reportedEtcdVersion(): string {
    return this.#deps.reportedEtcdVersion ?? etcdApiVersion;
  }

  /** The services that request handlers in other modules share with this server. */
  get environment(): Pick<ServerDeps, 'clock' | 'random' | 'logger' | 'etcdProgressMs'> {
    return this.#deps;
  }

  /** The number of watches and waits, and about how many the node has memory for. */
  get watchUsage(): { readonly used: number; readonly max: number } {
    const used = this.waitCounter.waitCount;
    const { bytesMax, usedBytes } = this.memory.pools.streams;
    const bytesEach = Math.max(estimates.wait, usedBytes / Math.max(used, 1));
    const freeCount = Math.ceil(Math.max(0, bytesMax - usedBytes) / bytesEach);
    return { used, max: Math.min(this.limits.watchersMax, used + freeCount) };
  }

  /** Returns the `health` response, for listeners that serve it themselves. */
  health(isForOperator = false): NodeHealth {
    const health = getNodeHealth(this.#deps.node, this.host, this.#replicas, isForOperator);
    return { ...health, configRejections: this.configRejectionCount };
  }

  /** The programs on this node that reject their stored configuration. */
  get configRejectionCount(): number {
    return this.#configFollowers.countRejecting();
  }

  /** Returns the leader's `health`, which alone shows how each member keeps up, or `null`. */
  async queryLeaderHealth(): Promise<NodeHealth | null> {
    const { node } = this.#deps;
    if (node.isLeader()) return this.health();
    const address = getLeaderAddress(node.status());
    const health = address === null ? null : await this.queryHealth(address);
    return health?.role === 'leader' ? health : null;
  }

  /** Resolves with `null` if the node does not respond. */
  async queryHealth(address: string): Promise<MemberReport | null> {
    return this.#deps.nodeInfo.queryHealth?.(address) ?? null;
  }

  /** Evaluates the cluster's health. Returns `null` unless this node is the leader. */
  clusterHealth(): ClusterEvaluation | null {
    return evaluateClusterHealth(this.#deps.node, this.host);
  }

  /**
   * True if a secret is configured or etcd's authentication is enabled. Front ends that expose the tree
   * must then authenticate their clients.
   */
  get requiresSecret(): boolean {
    return this.#authenticator.requiresSecret;
  }

  /** Authenticates a secret from `address`, for listeners that obtain it themselves. */
  authenticate(secret: string, address: string, program = ''): AuthResult | PendingAuth {
    return this.#authenticator.authenticate(utf8(secret), address, program);
  }

  /** Verifies the credentials of protocols that send a token or a certificate with each call. */
  get credentialVerifier(): Pick<
    Authenticator,
    | 'login'
    | 'authenticateToken'
    | 'authenticateCertificate'
    | 'users'
    | 'hasClientSecrets'
    | 'deniedPermissions'
  > {
    return this.#authenticator;
  }

  /** Subscribes to permission changes. See `PermissionWatcher`. */
  watchPermissions(...args: Parameters<PermissionWatcher['watch']>): Cancel {
    return this.#permissionWatcher.watch(...args);
  }

  /** Rejects a command that would enable etcd's authentication although the nodes cannot identify each other. */
  checkAuthCanBeEnabled(command: Command): ClusterError | null {
    if (!enablesEtcdAuth(command) || this.#authenticator.users.isEnabled) return null;
    const obstacle = this.nodeAdmission.findObstacle(
      this.#replicas.size > 0 || this.node.status().replica !== null,
    );
    return obstacle === null
      ? null
      : new ClusterError('ERR_ACCESS_DENIED', `Cannot enable authentication: ${obstacle}`);
  }

  /** The permissions of a client that presents no secret. */
  get anonymousPermissions(): ClientPermissions {
    return this.#authenticator.anonymousPermissions;
  }

  /** Returns the reasons why this node cannot serve. See `evaluateNode`. */
  obstacles(isEtcdStarting = false): readonly Obstacle[] {
    return listObstacles(this.#deps.node, this.host, isEtcdStarting);
  }

  isReady(): boolean {
    return this.notReadyReason() === null;
  }

  /** Returns a short reason why clients should not be routed to this node, or `null` if it is ready. */
  notReadyReason(excluded: readonly string[] = []): string | null {
    const obstacles = this.obstacles().filter(({ name }) => !excluded.includes(name));
    const obstacle = firstObstacle(obstacles, 'ready');
    return obstacle && formatObstacle(obstacle);
  }

  /**
   * Opens a legacy protocol session, with the permissions of an ACCESS request with an empty
   * secret.
   *
   * @param onCapacity Called when the connection can accept requests again. It must only schedule work.
   * @param address The client's address without the port.
   */
  openLegacySession(
    sink: LegacySink,
    onCapacity: () => void,
    address = '',
    memory?: ClientMemory,
  ): LegacySession {
    return new LegacySession({
      client: this.createClient(
        this.nodeAdmission.getPermissions(address),
        onCapacity,
        address,
        '',
        memory,
      ),
      authenticator: this.#authenticator,
      cursors: this.#cursors,
      requestCounts: this.requestCounts,
      clock: this.#deps.clock,
      address,
      sink,
    });
  }

  /**
   * Checks a native client's hello (version, cluster name and secret, in that order) and opens a
   * session.
   *
   * @param memory The memory of the connection, which may outlive the session. The caller closes it.
   */
  openNativeSession(
    hello: ClientHello,
    sink: NativeSink,
    onCapacity: () => void,
    address = '',
    memory?: ClientMemory,
    possibleNode: PossibleNode | null = null,
    page?: PageAccess,
  ): HandshakeResult {
    const status = this.#deps.node.status();
    if (hello.version < nativeProtocol.oldest) {
      return rejectHandshake(
        'ERR_BAD_FRAME',
        `This client or node is too old (native protocol ${hello.version}); ${tooOldAdvice}`,
      );
    }
    if (hello.clusterName !== null && hello.clusterName !== status.clusterName) {
      return rejectHandshake(
        'ERR_WRONG_CLUSTER',
        `This is cluster "${status.clusterName}", not "${hello.clusterName}"`,
      );
    }
    const result: AuthResult | PendingAuth = page
      ? { kind: 'accepted', permissions: page.permissions }
      : this.authenticate(hello.secret, address, hello.client);
    if (result.kind === 'pending')
      return {
        ...rejectHandshake('ERR_OVERLOADED', 'The password is not verified yet'),
        wait: result.wait,
      };
    if (result.kind === 'throttled') {
      return rejectHandshake(
        'ERR_OVERLOADED',
        'Too many wrong secrets from this address: try again later',
      );
    }
    // As in the legacy protocol, a client without a secret gets anonymous access, which always
    // includes REV and SELF.
    if (result.kind === 'rejected' && hello.secret !== '') {
      const detail = `permission denied: ${explainWrongSecret(hello.secret)}`;
      return rejectHandshake('ERR_ACCESS_DENIED', detail, result.delayMs);
    }
    if (result.kind === 'unverifiable') {
      if (hello.secret !== '') this.#configFollowers.expectReturns();
      return rejectHandshake(result.error.code, result.error.message);
    }
    const permissions =
      result.kind === 'accepted' && (hello.secret !== '' || page)
        ? result.permissions
        : this.nodeAdmission.getPermissions(address, hello.client, possibleNode);
    const refusal = permissions.account?.checkConnection(memory);
    if (refusal) return rejectHandshake(refusal.code, refusal.message);
    const client = this.createClient(permissions, onCapacity, address, hello.client, memory);
    const { clock, nodeInfo, random } = this.#deps;
    const maySeeMembers = client.getRefusal('inspect') === null;
    const members = maySeeMembers ? [...status.raft.membership.addresses] : [];
    return {
      hello: {
        kind: 'welcome',
        version: Math.min(hello.version, nativeProtocol.newest),
        clusterName: status.clusterName,
        clusterId: status.lineage?.clusterId ?? null,
        epoch: status.lineage?.epoch ?? 0,
        epochId: status.lineage?.epochId ?? '',
        behaviourVersion: this.#deps.node.view().behaviourVersion,
        revision: this.#deps.node.view().revision,
        nodeId: status.id,
        boot: status.boot,
        leaderAddress: maySeeMembers ? getLeaderAddress(status) : null,
        members: members.map(([id, address]) => ({ id, address })),
      },
      session: new NativeSession({
        client,
        protocolVersion: hello.version,
        health: () => ({
          ...this.health(client.operatorNode !== null),
          oldSecrets: client.operatorNode === null ? null : this.#listOldSecretUsage(),
          optionalSecurity: nodeInfo.describeOptionalSecurity?.() ?? null,
          anonymousAccess: this.#authenticator.anonymousAccess,
          recordedReplicas: status.replica ? null : listExpectedReplicas(this.#deps.node.view()),
        }),
        configFollowers: this.#configFollowers,
        configSurveyor: this.configSurveyor,
        programName: sanitiseProgramName(hello.client),
        processName: sanitiseProgramName(hello.process ?? ''),
        leaseHolders: this.#leaseHolders,
        cursors: this.#cursors,
        requestCounts: this.requestCounts,
        clientPorts: this.clientPorts,
        replicas: this.#replicas,
        checkRelayedCommand: (author, command) =>
          this.#authenticator.checkRelayedCommand(author, command) ??
          this.checkAuthCanBeEnabled(command),
        nodeAdmission: this.nodeAdmission,
        clock,
        random,
        nodeInfo,
        sink,
        page,
      }),
    };
  }

  /**
   * Returns the old secrets with their users, including peers that lack the new secret, or `null`
   * if no old secret is accepted.
   */
  #listOldSecretUsage(): readonly OldSecret[] | null {
    const { oldSecrets } = this.#authenticator;
    if (oldSecrets.length === 0) return null;
    const peers = this.#deps.nodeInfo.oldSecretPeers?.() ?? [];
    const nodes = peers.map(({ id, address }) => {
      return { program: `doozerd ${id}`, address, connections: 1, agoMs: 0 };
    });
    return oldSecrets.map(({ secret, users }) => {
      return { secret, users: secret === 'rw' ? [...users, ...nodes] : users };
    });
  }

  /** Creates the state of a client with these permissions. The caller must close it. */
  createClient(
    permissions: ClientPermissions,
    onCapacity: () => void,
    from: string,
    program = '',
    memory: ClientMemory = this.memory.open(null),
  ): ClientConnection {
    const address = unmapIpv4Address(from);
    const { waitCounter } = this;
    const { logger } = this.#deps;
    const watchPermissions: ClientConnectionDeps['watchPermissions'] = (...args) =>
      this.watchPermissions(...args, program);
    return new ClientConnection({
      permissions,
      onCapacity,
      address,
      waitCounter,
      memory,
      abandonedRequests: this.memory.abandonedRequests,
      lane: this.scheduler.createLane(),
      watchPermissions,
      logger,
      errors: this.errors,
      auditedGlobs: this.#auditedGlobs,
      limits: this.limits,
      random: this.#deps.random,
      node: this.#deps.node,
    });
  }
}

function rejectHandshake(
  code: ErrorCode,
  detail: string,
  delayMs = 0,
): Extract<HandshakeResult, { session: null }> {
  const { code: checked, message } = new ClusterError(code, detail);
  return {
    hello: { kind: 'refused', version: nativeProtocol.newest, code: checked, detail: message },
    session: null,
    delayMs,
  };
}
