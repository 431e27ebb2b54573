import { type ChildProcess, fork } from 'node:child_process';
import { createInterface } from 'node:readline';
import { backoffMs, limits } from '../../base/index.ts';
import type { Alarms } from '../../core/health/index.ts';
import type { Clock, Logger, Timer, TlsTexts } from '../../io/interfaces/index.ts';
import type { BackupProgress, PeerFork } from '../../protocol/index.ts';
import {
  type ConflictRecord,
  type CopierReport,
  knowsSuccessor,
  type MaintenanceRequest,
  noVerification,
  type ValueQuery,
  type VerificationReport,
} from '../backup/index.ts';
import type { BackupOptions } from './options.ts';

/** The configuration that a node passes to its copier. */
export type CopierConfig = {
  readonly backup: BackupOptions;
  /** The node's listening address. `address` is its advertised address. */
  readonly listen: string;
  readonly address: string;
  /** For temporary files. `null` if the node has no disk. */
  readonly dataDirectory: string | null;
  readonly clusterName: string;
  readonly secret: string;
  readonly logLevel: string;
  /** Default: `json`. */
  readonly logFormat?: 'etcd-json';
  /** `null` for plain TCP. */
  readonly tls: TlsTexts | null;
  readonly conflict: ConflictRecord | null;
};

export type MessageToCopier =
  | { readonly kind: 'begin'; readonly orders: CopierConfig }
  | { readonly kind: 'tls'; readonly tls: TlsTexts }
  | { readonly kind: 'flush' }
  | { readonly kind: 'peer'; readonly progress: BackupProgress }
  | { readonly kind: 'peerFork'; readonly fork: PeerFork }
  | { readonly kind: 'expedite' }
  /** Sent to a separate process that searches the backup for values. */
  | { readonly kind: 'search'; readonly orders: CopierConfig; readonly query: ValueQuery }
  | { readonly kind: 'continue' }
  /** Sent to a separate process that performs one maintenance run. */
  | { readonly kind: 'turn'; readonly orders: CopierConfig; readonly turn: MaintenanceRequest };
export type MessageFromCopier =
  | {
      readonly kind: 'report';
      readonly report: CopierReport;
      /** The backup store's name. Empty if the store URL or the key file cannot be read. */
      readonly store: string;
      readonly keyFingerprint: string | null;
    }
  | { readonly kind: 'flushed' }
  | { readonly kind: 'turned'; readonly proof: VerificationReport | null };

/** The copier's periodic report. */
export type CopierReportMessage = Extract<MessageFromCopier, { kind: 'report' }>;

export type CopierProcessDeps = {
  readonly getConfig: () => CopierConfig;
  readonly alarms: Alarms;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onReport: (message: CopierReportMessage) => void;
  /** Receives the copier's log lines. By default they go to standard error. */
  readonly onLogLine?: (line: string) => void;
};

/** The report of a copier that could not start. */
export const initialReport: CopierReport = {
  state: 'failing',
  index: 0,
  wallMs: null,
  behindMs: 0,
  trouble: null,
  successor: null,
  conflict: null,
  progress: null,
  proof: noVerification,
};

const unresponsive = "the copier process does not respond; see the node's log, or restart the node";
/** The young generation then grows only under load, which saves an idle copier 5 MiB. */
const smallStartFlags =
  (process.versions['bun'] ?? process.versions['deno']) ? [] : ['--min-semi-space-size=1'];

const recordedConflict = {
  cause:
    "the data directory records that the backup has received another history than this cluster's; keys of the forms number and short are refused",
  next: 'check `doozer backup status`',
};
const restartDelayMsMin = 1000;
const restartDelayMsMax = 60_000;

/**
 * Runs the copier in a child process, so that its CPU use, memory and blocking I/O do not affect
 * the node. The child is restarted if it exits, and exits with this process.
 */
export class CopierProcess {
  readonly #deps: CopierProcessDeps;
  #child: ChildProcess | null = null;
  #isStopped = false;
  #restartsSinceHealthyReport = 0;
  #onFlushed: () => void = () => {};
  #successorCluster: CopierReport['successor'] = null;
  #latestReport: CopierReportMessage = {
    kind: 'report',
    report: initialReport,
    store: '',
    keyFingerprint: null,
  };
  #reportTimeoutTimer: Timer | null = null;
  /** True while the copier has not yet read an earlier message. */
  #isIpcChannelFull = false;
  /** A copier must know of a member's fork before its first upload. */
  #unsentFork: PeerFork | null = null;

  constructor(deps: CopierProcessDeps) {
    this.#deps = deps;
  }

  /** The settings for further processes that use the backup. */
  get childSettings(): Pick<CopierProcessDeps, 'getConfig' | 'onLogLine'> {
    return this.#deps;
  }

  start(): void {
    const { getConfig, clock, logger, onLogLine } = this.#deps;
    const { program } = getConfig().backup;
    const log = onLogLine === undefined ? 'inherit' : 'pipe';
    const child = fork(program, ['copier'], {
      execArgv: [...smallStartFlags, ...process.execArgv],
      stdio: ['ignore', 'inherit', log, 'ipc'],
    });
    if (onLogLine !== undefined && child.stderr !== null) {
      createInterface(child.stderr).on('line', (line) => onLogLine(`${line}\n`));
    }
    this.#child = child;
    this.#isIpcChannelFull = false;
    if (this.#reportTimeoutTimer === null) this.#setReportDeadline();
    this.#updateConflictAlarm(this.#latestReport.report);
    this.send({ kind: 'begin', orders: getConfig() });
    if (this.#unsentFork !== null) this.onPeerFork(this.#unsentFork);
    child.on('message', (message: MessageFromCopier) => {
      if (this.#child === child) this.#onMessage(message);
    });
    // A process that fails to spawn emits `error` but no `exit`.
    const onExit = (how: unknown) => {
      if (this.#child !== child) return;
      this.#child = null;
      this.#onFlushed();
      if (this.#isStopped) return;
      const againMs = backoffMs(
        this.#restartsSinceHealthyReport++,
        restartDelayMsMin,
        restartDelayMsMax,
      );
      logger.error({ how: String(how), againMs }, 'the copier exited; restarting it');
      clock.after(againMs, () => {
        if (!this.#isStopped) this.start();
      });
    };
    child.on('error', onExit);
    child.on('exit', (status, signal) => onExit(signal ?? status));
  }

  /** Replaces a running copier with one that has the current configuration. */
  restart(): void {
    const child = this.#child;
    this.#latestReport = { ...this.#latestReport, report: initialReport };
    if (child === null || this.#isStopped) return;
    this.start();
    if (child.connected) child.disconnect();
  }

  send(message: MessageToCopier): void {
    // Ignore the error from a child that is exiting.
    this.#child?.send(message, () => {});
  }

  onPeerProgress(progress: BackupProgress): void {
    this.#sendUnlessBusy({ kind: 'peer', progress });
  }

  onPeerFork(fork: PeerFork): void {
    this.#unsentFork = this.#child === null ? fork : null;
    this.#sendUnlessBusy({ kind: 'peerFork', fork });
  }

  requestUpload(): void {
    this.#sendUnlessBusy({ kind: 'expedite' });
  }

  /**
   * Sends a message that will be repeated later anyway. It is dropped instead of queued if the
   * copier is not reading.
   */
  #sendUnlessBusy(message: MessageToCopier): void {
    if (this.#isIpcChannelFull || this.#child === null) return;
    const hasCapacity = this.#child.send(message, () => {
      this.#isIpcChannelFull = false;
    });
    this.#isIpcChannelFull = !hasCapacity;
  }

  /** Resolves when everything that this node has committed is stored, or after a timeout. */
  flush(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#child === null) return resolve();
      const timer = this.#deps.clock.after(limits.backupFlushMs, () => {
        this.#deps.logger.error({}, 'timed out copying the last writes to the backup');
        resolve();
      });
      this.#onFlushed = () => {
        timer.cancel();
        resolve();
      };
      this.send({ kind: 'flush' });
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#reportTimeoutTimer?.cancel();
    // The child exits when the IPC channel closes.
    if (this.#child?.connected === true) this.#child.disconnect();
  }

  #onMessage(message: MessageFromCopier): void {
    if (message.kind === 'flushed') return this.#onFlushed();
    if (message.kind !== 'report') return;
    if (message.report.trouble === null) this.#restartsSinceHealthyReport = 0;
    this.#latestReport = message;
    this.#setReportDeadline();
    this.#publishReport(message);
  }

  /**
   * Sets a deadline for the next report, so that the last report of a hung or crashing copier is
   * not mistaken for the current state.
   */
  #setReportDeadline(silentMs: number = limits.backupReportTimeoutMs, delayMs = silentMs): void {
    this.#reportTimeoutTimer?.cancel();
    if (this.#isStopped) return;
    this.#reportTimeoutTimer = this.#deps.clock.after(delayMs, () => {
      const { report: last } = this.#latestReport;
      const report: CopierReport = {
        ...last,
        state: last.successor === null ? 'failing' : last.state,
        behindMs: last.behindMs + silentMs,
        trouble: last.trouble ?? unresponsive,
        progress: null,
      };
      this.#publishReport({ ...this.#latestReport, report });
      this.#setReportDeadline(silentMs + limits.backupCheckMs, limits.backupCheckMs);
    });
  }

  #publishReport(message: CopierReportMessage): void {
    if (knowsSuccessor(message.report)) this.#successorCluster = message.report.successor;
    const report = { ...message.report, successor: this.#successorCluster };
    this.#updateConflictAlarm(report);
    this.#updateAlarms(report);
    this.#updateVerificationAlarm(report);
    this.#deps.onReport({ ...message, report });
  }

  /** The node enforces a recorded conflict even if no copier has started, so the alarm must not wait for one. */
  #updateConflictAlarm({ conflict, record }: CopierReport): void {
    const { alarms, getConfig } = this.#deps;
    const isRecorded = record === undefined && Boolean(getConfig().conflict?.fork);
    const { cause, next } = conflict ?? recordedConflict;
    if (conflict || isRecorded) alarms.raise({ name: 'backup-conflict', cause, next });
    else alarms.clear('backup-conflict');
  }

  #updateAlarms({ trouble, behindMs, conflict, successor }: CopierReport): void {
    const { alarms } = this.#deps;
    if (successor === null) alarms.clear('superseded');
    else {
      alarms.raise({
        name: 'superseded',
        cause: `this cluster accepts no writes: ${successor.why}`,
        next: 'stop these nodes, unless this is the cluster that you want to keep',
      });
    }
    const hasOwnAlarm = successor !== null || conflict?.kind === 'diverged';
    const isLate = !hasOwnAlarm && trouble !== null && behindMs >= limits.backupBehindMs;
    if (!isLate) return alarms.clear('backup-behind');
    alarms.raise({
      name: 'backup-behind',
      cause: `this node cannot update the backup: ${trouble}`,
      next: 'fix the cause, then check `doozer backup status`',
    });
  }

  #updateVerificationAlarm({ proof: { spaceWarning, trouble } }: CopierReport): void {
    const { alarms } = this.#deps;
    if (spaceWarning === undefined) alarms.clear('backup-store-low');
    else {
      const next = 'free up space there, or enlarge it; the nodes check again every hour';
      alarms.raise({ name: 'backup-store-low', cause: spaceWarning, next });
    }
    if (trouble === null) return alarms.clear('backup-unproved');
    alarms.raise({
      name: 'backup-unproved',
      cause: `the last backup verification failed or is overdue: ${trouble}`,
      next: 'check `doozer backup status`; the copiers retry within a day',
    });
  }
}
