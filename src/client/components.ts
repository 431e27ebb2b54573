import { limits } from '../base/index.ts';
import { checkDuration, checkLeaseLength, checkString, warnEachTime } from './common/index.ts';
import type { PrivateFiles } from './config/index.ts';
import { WatchQueue } from './data/index.ts';
import { type Calendar, ProcessLeases, type TestClock } from './jobs/index.ts';
import { ClientLeases, Enqueuer, LockHolders } from './locks/index.ts';
import {
  Cleanups,
  ClientKeepAlives,
  ConnectionEvents,
  ConnectionManager,
  type Diagnostics,
  Requests,
  RollbackCheck,
  SessionManager,
} from './transport/index.ts';
import type { ClientDeps, ClientOptions } from './types.ts';

/** Longer than the node's own timeout, so that the node's response arrives first. */
const requestTimeoutMs = limits.requestTimeoutMs + 500;
const connectTimeoutMs = 1500;

export type ClientComponents = {
  readonly calendar: Calendar;
  readonly cleanups: Cleanups;
  readonly diagnostics: Diagnostics | null;
  /** Aborted by `drain` and `close`, to stop every `lead`, `share` and `schedule`. */
  readonly drainController: AbortController;
  readonly enqueuer: Enqueuer;
  readonly holders: LockHolders;
  readonly leases: ClientLeases;
  readonly keepAlives: ClientKeepAlives;
  readonly connectionEvents: ConnectionEvents;
  readonly privateFiles: PrivateFiles | undefined;
  readonly processId: string | undefined;
  readonly processLeases: ProcessLeases;
  readonly processName: string;
  readonly requests: Requests;
  /** Sends the writes of a lock's holder. `null` for those without a lock's guard. */
  readonly sendFenced: Requests['send'] | null;
  readonly sessions: SessionManager;
  readonly watchQueue: WatchQueue;
};

/**
 * Creates the internal components of a client. @throws TypeError or RangeError for invalid options.
 */
export function createComponents(deps: ClientDeps, options: ClientOptions): ClientComponents {
  if (options.addresses.length === 0) throw new RangeError('A client needs an address');
  const timeoutMs = checkDuration(options.requestTimeoutMs ?? requestTimeoutMs, 'requestTimeoutMs');
  const { sessionLengthMs = 30_000 } = options;
  const lengthMs =
    sessionLengthMs === null ? null : checkLeaseLength(sessionLengthMs, 'sessionLengthMs');
  for (const name of ['clusterName', 'secret', 'client'] as const) {
    checkString(options[name] ?? '', name, Number.POSITIVE_INFINITY);
  }
  const { clock, diagnostics = null, dial, logger = null, prng } = deps;
  const connectionEvents = new ConnectionEvents(clock, diagnostics);
  const connections = new ConnectionManager(
    { dial, clock, prng, logger, events: connectionEvents },
    {
      addresses: options.addresses,
      preferredAddresses: options.prefer ?? [],
      isDiscoveryDisabled: options.onlyThese ?? false,
      clusterName: options.clusterName ?? null,
      lineage: options.lineage ?? null,
      secret: options.secret ?? '',
      programName: options.client ?? 'doozer',
      processName: deps.processName,
      connectTimeoutMs: checkDuration(
        options.connectTimeoutMs ?? connectTimeoutMs,
        'connectTimeoutMs',
      ),
      isBackground: options.background ?? false,
      failsFast: options.failFast ?? false,
      secretAdvice: options.secret ? '' : (deps.secretAdvice ?? ''),
    },
  );
  const common = { connections, clock, prng };
  const keepAlives = new ClientKeepAlives(common, timeoutMs);
  const sessions = new SessionManager(common, { sessionLengthMs: lengthMs, timeoutMs }, keepAlives);
  const requests = new Requests({ ...common, requestNumbering: sessions }, timeoutMs, diagnostics);
  const cleanups = new Cleanups(common);
  const rollbackCheck = new RollbackCheck(requests, ({ message }) => {
    cleanups.cancelAll();
    keepAlives.dropAll();
    warnEachTime(message);
  });
  connectionEvents.getListeners('connected').add(rollbackCheck.onConnected);
  const watchQueue = new WatchQueue(common);
  connectionEvents.getListeners('connected').add(watchQueue.onCapacity);
  const leases = new ClientLeases(requests, keepAlives, cleanups);
  const enqueuer = new Enqueuer(requests, leases, lengthMs);
  return {
    calendar: createCalendar(deps, () =>
      connections.clusterId === null ? options.addresses : [connections.clusterId],
    ),
    cleanups,
    diagnostics,
    drainController: new AbortController(),
    enqueuer,
    holders: new LockHolders(clock, requests.pendingWork, deps.lockContext),
    keepAlives,
    leases,
    connectionEvents,
    privateFiles: deps.privateFiles,
    processId: deps.processId,
    processLeases: new ProcessLeases(leases, clock),
    processName: deps.processName ?? 'worker',
    requests,
    sendFenced: null,
    sessions,
    watchQueue,
  };
}

function createCalendar(deps: ClientDeps, listClusterNames: () => readonly string[]): Calendar {
  const { calendar, clock } = deps;
  if (calendar === undefined)
    return {
      nowMs: () => clock.now(),
      parse: () => {
        throw new TypeError('This client has no calendar; use connect()');
      },
    };
  const findTestClock = (): TestClock | undefined => deps.findTestClock?.(listClusterNames());
  const nowMs = (): number => calendar.nowMs() + (findTestClock()?.aheadMs ?? 0);
  return { findTestClock, nowMs, parse: calendar.parse };
}
