// Parses the times and revisions of `--at` and `--to`, and reports the progress of reading a backup.
import { isInEtcd } from '../../../core/paths/index.ts';
import type { RestoreTarget } from '../../../server/backup/index.ts';
import { CliError } from '../output/cli-error.ts';
import { parseTimeOption } from './time-option.ts';

/** `resemblesTime` marks a bare number that may have been meant as a Unix time. */
type ParsedPoint = RestoreTarget & { readonly resemblesTime?: true };

export type PastPoint = Exclude<ParsedPoint, { readonly kind: 'newest' }>;

type Reporter = (line: string) => void;
type ErrorFactory = (reason: string) => CliError;

/** Parses `41`, `doozer:41` or `etcd:41`. Returns `null` for anything else. */
function parseRevisionPoint(text: string): Exclude<PastPoint, { readonly kind: 'time' }> | null {
  const [, counter, digits] = /^(?:(doozer|etcd):)?([0-9]+)$/.exec(text.trim().toLowerCase()) ?? [];
  if (digits === undefined) return null;
  const revision = Math.min(Number(digits), Number.MAX_SAFE_INTEGER);
  return { kind: counter === 'etcd' ? 'etcdRevision' : 'revision', revision };
}

export const isBareRevision = (text: string): boolean => /^[0-9]+$/.test(text.trim());

/** A user of etcd keys probably has the number from etcdctl or kubectl. */
export function rejectAmbiguousRevision(path: string, at: string | null): void {
  if (at === null || !isBareRevision(at) || !isInEtcd(path.replace(/[*?].*/s, ''))) return;
  const number = at.trim();
  throw new CliError(
    `Error: --at ${number} is ambiguous for etcd keys; write --at etcd:${number} or --at doozer:${number}`,
  );
}

/** Parses a revision or a time, which can be in the future. Reports how it understood a time. */
export function parsePoint(
  flag: string,
  text: string,
  report: Reporter,
  createError: ErrorFactory,
): PastPoint {
  const revision = parseRevisionPoint(text);
  if (revision === null) {
    const expected = 'a revision or a valid time';
    return { kind: 'time', wallMs: parseTimeOption(text, { flag, expected, report, createError }) };
  }
  const resemblesTime = /^[12][0-9]{9}(?:[0-9]{3})?$/.test(text.trim());
  return resemblesTime ? { ...revision, resemblesTime } : revision;
}

/**
 * Adds a hint to an error of `reading` that is about a revision that resembles a Unix time. After a recovery,
 * real revisions are as large, so only the cluster or the store can tell that the number is not one of its own.
 */
export async function withUnixTimeHint<T>(point: ParsedPoint, reading: Promise<T>): Promise<T> {
  if (point.kind !== 'revision' || !point.resemblesTime) return reading;
  try {
    return await reading;
  } catch (error) {
    if (error instanceof Error && error.message.includes(`revision ${point.revision}`))
      error.message += `; if you mean a Unix time, write @${point.revision}`;
    throw error;
  }
}

/** Like `parsePoint`, but rejects a time in the future. */
export function parsePastPoint(
  flag: string,
  text: string,
  report: Reporter,
  createError: ErrorFactory,
): PastPoint {
  const point = parsePoint(flag, text, report, createError);
  if (point.kind === 'time' && point.wallMs > Date.now())
    throw createError(`${flag} "${text}" is in the future`);
  return point;
}

export const parseRestorePoint = (
  at: string | null,
  report: Reporter,
  createError: ErrorFactory,
): ParsedPoint =>
  at === null ? { kind: 'newest' } : parsePastPoint('--at', at, report, createError);

const progressIntervalMs = 2000;

/** Returns a throttled progress reporter, since an operator may be waiting during an outage. */
export function throttleProgress(report: (line: string) => void): (step: string) => void {
  let reportedAtMs = Date.now();
  return (step) => {
    if (Date.now() - reportedAtMs < progressIntervalMs) return;
    reportedAtMs = Date.now();
    report(step);
  };
}
