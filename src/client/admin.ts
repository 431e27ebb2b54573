import {
  type ChangePurpose,
  type LeaseId,
  type LogLevel,
  limits,
  type NodeId,
} from '../base/index.ts';
import type {
  ConfigQuery,
  ConfigSurvey,
  ConnectionReport,
  HistoryPage,
  HistoryQuery,
  LeaseEntry,
  LogPosition,
  LostValuesPage,
  LostValuesQuery,
  MemberChange,
  NodeHome,
  NodeReport,
  QuotaEntry,
  UsageEntry,
} from '../protocol/native/index.ts';
import type { CallOptions, EventOptions } from './common/index.ts';
import {
  bindMethods,
  callRules,
  captureOptions,
  completePurpose,
  copyBody,
  disconnectRules,
  entriesRules,
  loopRules,
} from './common/index.ts';
import { surveyPrograms } from './config/index.ts';
import { UsageTotals } from './data/index.ts';
import type { LogState, ReplyTo, RequestFields, Requests } from './transport/index.ts';
import { SnapshotDownload } from './transport/index.ts';
import type { EntriesOptions, Health, Joiner, LogEntries, LogPlace, Members } from './types.ts';

/** Administrative requests for operators and their tools: node status, membership and the log. */
export class Admin {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
    bindMethods(this);
  }

  /** Returns the status of the connected node. */
  async status(options: CallOptions = {}): Promise<NodeReport> {
    return (await this.#send('Cannot get the node status', { kind: 'status' }, options)).report;
  }

  /**
   * Returns the health of the connected node: members, slots, alarms and disk usage.
   *
   * @throws ERR_ACCESS_DENIED without read permission.
   */
  async health(options: CallOptions = {}): Promise<Health> {
    const reply = await this.#send('Cannot get the node health', { kind: 'health' }, options);
    return { ...reply.report, ...reply.health };
  }

  /** Sets the log level of the connected node and returns it. Pass `null` to read it unchanged. */
  async logLevel(level: LogLevel | null, options: CallOptions = {}): Promise<LogLevel> {
    const request = { kind: 'logLevel', level } as const;
    return (await this.#send('Cannot change the log level', request, options)).level;
  }

  /**
   * Lists the connections of other clients to the connected node.
   *
   * @throws ERR_ACCESS_DENIED without the read-write secret.
   */
  async connections(options: CallOptions = {}): Promise<readonly ConnectionReport[]> {
    const action = 'Cannot list connections';
    return (await this.#send(action, { kind: 'connections' }, options)).connections;
  }

  /**
   * Closes the connections from `address` to the connected node, or only the one from `port`, and
   * returns them. This client's own connection is never closed. Clients that are still running may
   * reconnect.
   *
   * @throws The same errors as `connections`.
   */
  async disconnect(
    address: string,
    options: CallOptions & {
      /** The client's port, to close only that connection. */
      readonly port?: number;
    } = {},
  ): Promise<readonly ConnectionReport[]> {
    const { port = null, ...callOptions } = captureOptions(options, disconnectRules);
    const request = { kind: 'disconnect', address, port } as const;
    return (await this.#send('Cannot close connections', request, callOptions)).connections;
  }

  /**
   * Closes the connections of the account `name` to the connected node, and returns them. Used by
   * `doozer access evict`.
   *
   * @throws The same errors as `connections`.
   */
  async disconnectAccount(
    name: string,
    options: CallOptions = {},
  ): Promise<readonly ConnectionReport[]> {
    const request = { kind: 'disconnectAccount', name } as const;
    return (await this.#send('Cannot close connections', request, options)).connections;
  }

  /**
   * Checks whether the programs on all nodes accept a configuration, as `doozer config` does. An offer needs
   * permission to write its files. Nodes set `hopsLeft` when they pass a query on.
   *
   * @throws ERR_ACCESS_DENIED; ERR_TOO_LARGE beyond the limits of a transaction.
   */
  async surveyConfig(
    query: ConfigQuery & { readonly hopsLeft?: number },
    options: CallOptions = {},
  ): Promise<ConfigSurvey> {
    return surveyPrograms(this.#requests, query, captureOptions(options, callRules));
  }

  /**
   * Lists the leases and sessions that this client may see, oldest first. They are read in pages, to each of which
   * `timeoutMs` applies, so a lease that is granted or ends meanwhile may or may not be listed.
   *
   * @throws ERR_ACCESS_DENIED without read permission.
   */
  async leases(options: CallOptions = {}): Promise<readonly LeaseEntry[]> {
    const callOptions = captureOptions(options, callRules);
    const leases: LeaseEntry[] = [];
    let after: LeaseId | null = null;
    do {
      const request: RequestFields<'leaseList'> = { kind: 'leaseList', after };
      const page = await this.#send('Cannot list the leases', request, callOptions);
      leases.push(...page.leases);
      after = page.next;
    } while (after !== null);
    return leases.sort((a, b) => a.id - b.id);
  }

  /**
   * Returns the memory usage of `path`, followed by that of each file and directory up to `depth` levels below it, in
   * walk order. A directory includes all readable files below it. The result is empty if `path` does not exist. It is
   * read in pages, like that of `leases`.
   *
   * @throws ERR_BAD_PATH; ERR_ACCESS_DENIED.
   */
  async usage(
    path: string,
    depth: number,
    options: CallOptions = {},
  ): Promise<readonly UsageEntry[]> {
    const callOptions = captureOptions(options, callRules);
    const totals = new UsageTotals(path);
    let after: string | null = null;
    do {
      const request: RequestFields<'usage'> = { kind: 'usage', path, depth, after };
      const page = await this.#send('Cannot get the memory usage', request, callOptions);
      for (const entry of page.entries) totals.add(entry);
      after = page.next;
    } while (after !== null);
    return totals.entries;
  }

  /**
   * Returns the quotas of directories with their usage, sorted by path. It omits a directory unless the client may read
   * everything in it.
   *
   * @throws ERR_ACCESS_DENIED.
   */
  async quotas(options: CallOptions = {}): Promise<readonly QuotaEntry[]> {
    return (await this.#send('Cannot list the quotas', { kind: 'quotas' }, options)).quotas;
  }

  /**
   * Returns one page of the changes that the connected node retains, with the files that they replaced. The next page
   * starts after the revision `through`. A page may be empty although more changes follow. Used by `doozer undo`.
   *
   * @throws ERR_COMPACTED if the history starts later; ERR_BAD_ARGUMENT for a future revision; ERR_BAD_GLOB;
   * ERR_ACCESS_DENIED.
   */
  async history(query: HistoryQuery, options: CallOptions = {}): Promise<HistoryPage> {
    // The protocol cannot omit `allowsGaps` if a later field follows.
    const allowsBusyGaps = query.allowsGaps ? query.allowsBusyGaps : undefined;
    const request = { ...query, allowsBusyGaps, kind: 'history' } as const;
    const { after, busy, changes, completeAfter, passedExpiry, reader, through } = await this.#send(
      'Cannot read the history',
      request,
      options,
    );
    return {
      after,
      through,
      changes,
      completeAfter,
      reader,
      passedExpiry,
      ...(busy && { busy }),
    };
  }

  /**
   * Makes this client's later writes one change, which `doozer undo` reverts together, until the next
   * call. Use another client for writes that do not belong to it. The lists of changes show
   * `purpose.message`. Leave `purpose.client` to the `doozer` command.
   *
   * @throws TypeError if the purpose is invalid, or its message too long.
   */
  beginChange(options?: {
    /** What the change is for, as the lists of changes show it. */
    readonly purpose?: Partial<ChangePurpose>;
  }): void {
    const { purpose } = options ?? {};
    this.#requests.beginChange(purpose === undefined ? undefined : completePurpose(purpose));
  }

  /** Returns true once the client has connected. Every cluster records the purposes of changes. */
  recordsPurposes(): boolean {
    return this.#requests.deps.connections.hasConnected;
  }

  /**
   * Returns the id for `doozer undo --change`. It is `null` before `beginChange`, and until the
   * client has connected.
   */
  getChangeId(): string | null {
    return this.#requests.getChangeId();
  }

  /**
   * Returns one page of the damaged values of which the connected node has found no copy. Used by `doozer lost-keys`.
   *
   * @throws ERR_ACCESS_DENIED without the read-write secret.
   */
  async lostValues(query: LostValuesQuery, options: CallOptions = {}): Promise<LostValuesPage> {
    const request = { ...query, kind: 'lostValues' } as const;
    const {
      kind: _kind,
      tag: _tag,
      ...page
    } = await this.#send('Cannot list the lost values', request, options);
    return page;
  }

  /**
   * Transfers leadership to the voter `to`, or to the most suitable voter if `to` is `null`.
   * Resolves once the former leader has stepped down.
   *
   * @throws ERR_MEMBERSHIP_REFUSED with the reason; ERR_BAD_ARGUMENT if `to` is the leader;
   * ERR_TIMEOUT if no node took over; ERR_OUTCOME_UNKNOWN.
   */
  async transferLeadership(to: NodeId | null, options: CallOptions = {}): Promise<Members> {
    return this.#requestMembers('Cannot transfer leadership', { kind: 'transfer', to }, options);
  }

  /**
   * Switches the cluster to the latest behaviour version, once all nodes run the new release. Until
   * then, you can still roll back to the previous release. The call is idempotent.
   *
   * @throws ERR_MEMBERSHIP_REFUSED with the nodes that block the upgrade.
   */
  async finishUpgrade(options: CallOptions = {}): Promise<void> {
    await this.#requestMembers('Cannot finish the upgrade', { kind: 'finishUpgrade' }, options);
  }

  /**
   * Reports whether the connected node belongs to a cluster, or is empty and waiting to bootstrap
   * one with other nodes. The node needs no leader to respond.
   *
   * @throws ERR_ACCESS_DENIED without the read-write secret.
   */
  async home(options: CallOptions = {}): Promise<NodeHome> {
    const action = 'Cannot determine which cluster the node belongs to';
    const { belongs, etcdDigest, etcdSnapshot, nodeId, seedReport, seeds, seedVote } =
      await this.#send(action, { kind: 'home' }, options);
    return {
      nodeId,
      belongs,
      seeds,
      ...(etcdSnapshot && { etcdSnapshot }),
      ...(etcdDigest && { etcdDigest }),
      ...(seedVote !== null && { seedVote }),
      ...(seedReport && { seedReport }),
    };
  }

  /** Returns the cluster's current members. Like a read, it needs a majority. */
  async members(options: CallOptions = {}): Promise<Members> {
    return this.#requestMembers('Cannot list the members', { kind: 'members' }, options);
  }

  /**
   * Adds a node to the cluster as a learner. Succeeds if the node is already a member. `seenAt` is
   * the log index of the membership that the caller knows; the request is rejected if the
   * membership has changed since.
   *
   * @throws ERR_WRONG_CLUSTER; ERR_MEMBERSHIP_REFUSED with the reason.
   */
  async join(node: Joiner, options: CallOptions = {}): Promise<Members> {
    const { address, clusterName, lineage, nodeId, seenAt: membershipIndexSeen } = node;
    const joiner = { address, clusterName, lineage: lineage && { ...lineage }, nodeId };
    const request = { kind: 'join', ...joiner, membershipIndexSeen } as const;
    return this.#requestMembers(`Cannot attach ${node.nodeId}`, request, options);
  }

  /**
   * Changes the cluster's membership and returns the new membership. If `ifAt` is not `null`, the
   * change is rejected unless the current membership is the one at that log position.
   *
   * @throws ERR_MEMBERSHIP_REFUSED with the reason; ERR_OUTCOME_UNKNOWN.
   */
  async changeMembership(
    change: MemberChange,
    ifAt: LogPosition | null,
    options: CallOptions = {},
  ): Promise<Members> {
    const verb = change.kind === 'setAddress' ? 'readdress' : change.kind;
    const request = {
      kind: 'change',
      change: { ...change },
      ifMembershipAt: ifAt && { ...ifAt },
    } as const;
    return this.#requestMembers(`Cannot ${verb} a member`, request, options);
  }

  /**
   * Returns one page of the committed log entries that follow `after` on the connected node. If
   * there are none yet, waits up to `waitMs` for them. Use it to copy the log outside the cluster;
   * see docs/reference/log-feed.md.
   *
   * @throws ERR_ACCESS_DENIED without the read-write secret; ERR_CONDEMNED.
   */
  async entries(after: LogPlace, options: EntriesOptions = {}): Promise<LogEntries> {
    const { epochId, index, term } = after;
    const {
      waitMs = 0,
      bytesMax = limits.feedBytesMax,
      replica = null,
      ...callOptions
    } = captureOptions(options, entriesRules);
    const position = { epochId, after: { index, term } as LogPosition };
    const defaultTimeoutMs =
      this.#requests.defaultTimeoutMs + Math.min(waitMs, limits.feedWaitMsMax);
    const request = { kind: 'entries', ...position, waitMs, bytesMax, replica } as const;
    const action = `Cannot read the log after ${index}`;
    const reply = await this.#send(action, request, callOptions, { defaultTimeoutMs });
    const { kind: _kind, tag: _tag, ...result } = reply;
    return result;
  }

  /**
   * Streams the latest snapshot of the connected node in chunks. Read them without long pauses.
   *
   * @throws The same errors as `entries`; ERR_OVERLOADED if the node is already serving its maximum
   * number of snapshot readers.
   */
  async state(options: EventOptions = {}): Promise<LogState> {
    return new SnapshotDownload({
      ...this.#requests.deps,
      timeoutMs: this.#requests.defaultTimeoutMs,
      signal: captureOptions(options, loopRules).signal,
    }).open();
  }

  /**
   * Forwards an encoded command that a replica received, and returns the cluster's encoded
   * response. Used by replicas.
   *
   * @throws ERR_ACCESS_DENIED, ERR_NO_LEADER, ERR_OUTCOME_UNKNOWN.
   */
  async relay(command: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const request = { kind: 'relay', command: copyBody(command) } as const;
    const sizeBytes = request.command.length;
    return (await this.#send('', request, options, { sizeBytes })).reply;
  }

  /**
   * Returns a log index that includes every write acknowledged before the call. Used by replicas.
   *
   * @throws ERR_ACCESS_DENIED, ERR_NO_LEADER.
   */
  async barrier(options: CallOptions = {}): Promise<number> {
    return (await this.#send('', { kind: 'barrier' }, options)).index;
  }

  /**
   * Returns the remaining time of each lease in milliseconds, or 0 for a lease that does not exist.
   * Renews the leases first if `renew` is true. Used by replicas.
   */
  async leftOf(
    leases: readonly number[],
    renew: boolean,
    options: CallOptions = {},
  ): Promise<readonly number[]> {
    const request = {
      kind: 'keepAlive',
      leases: leases.slice() as readonly number[] as readonly LeaseId[],
      renew,
    } as const;
    return (await this.#send('', request, options)).leftMs;
  }

  readonly #send: Requests['send'] = (action, request, options, more) =>
    this.#requests.send(action, request, captureOptions(options, callRules), more);

  async #requestMembers<Kind extends 'members' | 'join' | 'change' | 'transfer' | 'finishUpgrade'>(
    action: string,
    request: RequestFields<Kind>,
    options: CallOptions,
  ): Promise<Members> {
    const reply = (await this.#send(action, request, options)) as ReplyTo<'members'>;
    const { clusterName, lineage, membership, membershipAt } = reply;
    this.#requests.deps.connections.setMemberAddresses([...membership.addresses.values()]);
    return { clusterName, lineage, membership, membershipAt };
  }
}
