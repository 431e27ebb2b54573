import { type LeaseId, type LogLevel, limits, type NodeId } from '../base/index.ts';
import type {
  ConnectionReport,
  LogPosition,
  MemberChange,
  NodeHome,
  NodeReport,
} from '../protocol/native/index.ts';
import { aBody } from './arguments.ts';
import { bindMethods } from './bind-methods.ts';
import { callRules, disconnectRules, entriesRules, loopRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { Requests } from './requests.ts';
import type { Question, ReplyTo } from './retry.ts';
import { StateReader } from './state-reader.ts';
import type {
  CallOptions,
  EntriesOptions,
  EventOptions,
  Health,
  Joiner,
  LogEntries,
  LogPlace,
  LogState,
  Members,
} from './types.ts';

/** What operators and their tools ask of a cluster: its nodes, its members, its log. */
export class Admin {
  readonly #requests: Requests;

  constructor(requests: Requests) {
    this.#requests = requests;
    bindMethods(this);
  }

  /** What the node this client is connected to knows of itself. */
  async status(options: CallOptions = {}): Promise<NodeReport> {
    return (await this.#ask('Cannot ask for the status', { kind: 'status' }, options)).report;
  }

  /**
   * How the node this client is connected to is: members, slots, alarms, disk.
   *
   * @throws ERR_ACCESS_DENIED without the right to read.
   */
  async health(options: CallOptions = {}): Promise<Health> {
    const reply = await this.#ask('Cannot ask for the health', { kind: 'health' }, options);
    return { ...reply.report, ...reply.health };
  }

  /**
   * How much the node this client is connected to logs from now on; `null`: only asks. Resolves with the level
   * in force.
   */
  async logLevel(level: LogLevel | null, options: CallOptions = {}): Promise<LogLevel> {
    const request = { kind: 'logLevel', level } as const;
    return (await this.#ask('Cannot change the log level', request, options)).level;
  }

  /**
   * Every connection that other clients have to the node this client is connected to.
   *
   * @throws ERR_ACCESS_DENIED without the secret that lets write; ERR_UNKNOWN_VERB: an older node.
   */
  async connections(options: CallOptions = {}): Promise<readonly ConnectionReport[]> {
    const action = 'Cannot ask who is connected';
    return (await this.#ask(action, { kind: 'connections' }, options)).connections;
  }

  /**
   * Closes what clients at `address` have open to that node, or the one connection from their `port`, but never this
   * client's own. Resolves with what was closed. Who is still alive may connect anew.
   *
   * @throws as `connections`.
   */
  async disconnect(
    address: string,
    options: CallOptions & { readonly port?: number } = {},
  ): Promise<readonly ConnectionReport[]> {
    const { port = null, ...bounds } = captureOptions(options, disconnectRules);
    const request = { kind: 'disconnect', address, port } as const;
    return (await this.#ask('Cannot close connections', request, bounds)).connections;
  }

  /**
   * Hands leadership to the voter `to`, or to the best one. Resolves when the former leader leads no more.
   *
   * @throws ERR_MEMBERSHIP_REFUSED with the reason; ERR_TIMEOUT when nobody took over; ERR_OUTCOME_UNKNOWN.
   */
  async transferLeadership(to: NodeId | null, options: CallOptions = {}): Promise<Members> {
    return this.#members('Cannot hand leadership over', { kind: 'transfer', to }, options);
  }

  /**
   * Makes the cluster follow the newest rules, once all nodes run the new release: before, the release before can still
   * come back. Done already, it succeeds again.
   *
   * @throws ERR_MEMBERSHIP_REFUSED naming the nodes that are in the way; ERR_UNKNOWN_VERB: an older node.
   */
  async finishUpgrade(options: CallOptions = {}): Promise<void> {
    await this.#members('Cannot finish the upgrade', { kind: 'finishUpgrade' }, options);
  }

  /**
   * Whether the node this client is connected to belongs to a cluster, or is empty and waits to found one with
   * others. It answers at once, in whatever state it is.
   *
   * @throws ERR_ACCESS_DENIED without the secret that lets write; ERR_UNKNOWN_VERB: an older node.
   */
  async home(options: CallOptions = {}): Promise<NodeHome> {
    const action = 'Cannot ask which cluster the node belongs to';
    const { belongs, nodeId, seeds } = await this.#ask(action, { kind: 'home' }, options);
    return { nodeId, belongs, seeds };
  }

  /** Who belongs to the cluster, as the node this client is connected to knows. */
  async members(options: CallOptions = {}): Promise<Members> {
    return this.#members('Cannot ask for the members', { kind: 'members' }, options);
  }

  /**
   * Asks the cluster to take a node in as a learner. One that is in already succeeds again. `seenAt`: the log
   * index of the membership the asker knows; refused when another is in force by now.
   *
   * @throws ERR_WRONG_CLUSTER, ERR_MEMBERSHIP_REFUSED with the reason.
   */
  async join(node: Joiner, options: CallOptions = {}): Promise<Members> {
    const { address, clusterName, lineage, nodeId, seenAt: membershipIndexSeen } = node;
    const joiner = { address, clusterName, lineage: lineage && { ...lineage }, nodeId };
    const request = { kind: 'join', ...joiner, membershipIndexSeen } as const;
    return this.#members(`Cannot attach ${node.nodeId}`, request, options);
  }

  /**
   * Changes who belongs to the cluster; resolves with the membership afterwards. `ifAt`: refused unless the
   * membership in force stands there.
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
    return this.#members(`Cannot ${verb} a member`, request, options);
  }

  /**
   * What follows `after` in the log of the node this client is connected to: committed entries, as many as fit, or
   * the next ones when there are some. For copies of the log outside the cluster; see docs/reference/log-feed.md.
   *
   * @throws ERR_ACCESS_DENIED without the secret that lets write; ERR_CONDEMNED; ERR_UNKNOWN_VERB: an older node.
   */
  async entries(after: LogPlace, options: EntriesOptions = {}): Promise<LogEntries> {
    const { epochId, index, term } = after;
    const {
      waitMs = 0,
      bytesMax = limits.feedBytesMax,
      replica = null,
      ...bounds
    } = captureOptions(options, entriesRules);
    const place = { epochId, after: { index, term } as LogPosition };
    const defaultTimeoutMs = this.#requests.timeoutMs + Math.min(waitMs, limits.feedWaitMsMax);
    const request = { kind: 'entries', ...place, waitMs, bytesMax, replica } as const;
    const action = `Cannot read the log after ${index}`;
    const reply = await this.#ask(action, request, bounds, { defaultTimeoutMs });
    const { kind: _kind, tag: _tag, ...found } = reply;
    return found;
  }

  /**
   * The newest snapshot of the node this client is connected to, in pieces, which have to be read without long pauses.
   *
   * @throws as `entries`; ERR_OVERLOADED while others read as many as a node gives at once.
   */
  async state(options: EventOptions = {}): Promise<LogState> {
    return new StateReader({
      ...this.#requests.parts,
      timeoutMs: this.#requests.timeoutMs,
      signal: captureOptions(options, loopRules).signal,
    }).open();
  }

  /**
   * Hands on what somebody asked of a replica, in bytes, and resolves with the cluster's answer, in bytes. For replicas.
   *
   * @throws ERR_ACCESS_DENIED, ERR_NO_LEADER, ERR_OUTCOME_UNKNOWN; ERR_UNKNOWN_VERB: an older node.
   */
  async relay(command: Uint8Array, options: CallOptions = {}): Promise<Uint8Array> {
    const request = { kind: 'relay', command: aBody(command) } as const;
    const size = request.command.length;
    return (await this.#ask('', request, options, { size })).reply;
  }

  /** For how long each of these leases lasts, in ms, after a sign of life if `renew`; 0: it is not there. For replicas. */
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
    return (await this.#ask('', request, options)).leftMs;
  }

  readonly #ask: Requests['ask'] = (action, request, options, more) =>
    this.#requests.ask(action, request, captureOptions(options, callRules), more);

  async #members<Kind extends 'members' | 'join' | 'change' | 'transfer' | 'finishUpgrade'>(
    action: string,
    request: Question<Kind>,
    options: CallOptions,
  ): Promise<Members> {
    const reply = (await this.#ask(action, request, options)) as ReplyTo<'members'>;
    const { clusterName, lineage, membership, membershipAt } = reply;
    this.#requests.parts.connections.learn([...membership.addresses.values()]);
    return { clusterName, lineage, membership, membershipAt };
  }
}
