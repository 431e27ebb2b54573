import { decodeUtf8, limits, parseRecord } from '../../base/index.ts';
import type { Alarm } from './alarms.ts';

/** The contents of /ctl/etcd-mirror, which the following command rewrites every few seconds. */
export type MirrorRecord = {
  /** etcd's endpoints, separated by commas. */
  readonly source: string;
  /** etcd's cluster id in hexadecimal. */
  readonly clusterId: string;
  /** The epoch of this cluster in which the snapshot was loaded. */
  readonly epoch: string;
  /** Identifies the state of etcd's users that was copied. */
  readonly authVersion: string;
  /** The command that follows etcd, or `none` if it has ended. */
  readonly command: string;
  /** The latest revision that etcd has reported. */
  readonly etcdRevision: number;
  /** The mirror has every write that etcd had acknowledged at this Unix time. */
  readonly completeAtMs: number;
  /** Why the command cannot follow at present, or an empty string. */
  readonly problem: string;
  /** The command is reading a snapshot, during which it may be unable to report. */
  readonly isLoading: boolean;
  /** A comparison has failed, so no snapshot may replace the mirror unasked. */
  readonly hasDiverged: boolean;
};

export type MirrorStatus = {
  readonly source: string;
  /** The revisions that etcd had reported and the mirror lacks. */
  readonly lagRevisions: number;
  /** The time since the mirror was last known to be complete. */
  readonly lagMs: number;
  /** Why the mirror is not being updated, if that is known. */
  readonly problem: string | null;
};

/** A missing or malformed field is empty or 0. */
export function parseMirrorRecord(body: Uint8Array): MirrorRecord {
  const fields = parseRecord(decodeUtf8(body)) ?? {};
  const text = (name: keyof MirrorRecord): string => {
    const value = fields[name];
    return typeof value === 'string' ? value : '';
  };
  const whole = (name: keyof MirrorRecord): number => {
    const value = fields[name];
    return typeof value === 'number' && Number.isSafeInteger(value) ? Math.max(0, value) : 0;
  };
  return {
    source: text('source'),
    clusterId: text('clusterId'),
    epoch: text('epoch'),
    authVersion: text('authVersion'),
    command: text('command'),
    etcdRevision: whole('etcdRevision'),
    completeAtMs: whole('completeAtMs'),
    problem: text('problem'),
    isLoading: fields['isLoading'] === true,
    hasDiverged: fields['hasDiverged'] === true,
  };
}

/** @param writtenMs  when a node stamped the record, in case the command's clock is ahead. */
export function evaluateMirror(
  record: MirrorRecord,
  { revision, writtenMs, nowMs }: { revision: number; writtenMs: number; nowMs: number },
): MirrorStatus {
  const completeAtMs = Math.min(record.completeAtMs, writtenMs + 1000);
  const isSilent = record.command === 'none' || nowMs - writtenMs > limits.etcdMirrorSilenceMs;
  return {
    source: record.source,
    lagRevisions: Math.max(0, record.etcdRevision - revision),
    lagMs: Math.max(0, Math.round(nowMs - completeAtMs)),
    problem: record.problem || (isSilent ? 'no command is following etcd' : null),
  };
}

export function checkMirror(mirror: MirrorStatus | null): Alarm[] {
  if (mirror === null) return [];
  const lagMsMax = mirror.problem === null ? limits.etcdMirrorLagMsMax : limits.etcdMirrorSilenceMs;
  if (mirror.lagMs < lagMsMax) return [];
  const lag = `the mirror of ${mirror.source} is more than ${lagMsMax / 1000} s old`;
  return [
    {
      name: 'etcd-mirror-behind',
      cause: mirror.problem === null ? lag : `${lag}: ${mirror.problem}`,
      next: `check the output of \`doozer etcd import --follow ${mirror.source}\`, or start it`,
    },
  ];
}
