import { ClusterError } from '../../../base/index.ts';
import { unreadable } from './unreadable.ts';

export type Damage = {
  readonly file: string;
  /** The byte offset in the file. */
  readonly offset: number;
  readonly expected: string;
  readonly found: string;
};

const moveAsideAdvice =
  'move the data directory aside and attach this node as a new one, or restore the whole directory';

/**
 * The phrase that ends up in the error message for every intact file that a later release wrote.
 * `isLaterRelease` matches on it.
 */
const unknownToRelease = 'which this release does not know';

const laterReleaseAdvice = 'run the release that wrote it, or a later one';

/** Advice for a node that has lost its vote or acknowledged entries. */
export const rejoinAsNewAdvice =
  'the node must not restart under its id: move the data directory aside and attach this node as a new one';

/**
 * A file in the data directory is corrupt. If `isUnrecoverable` is true, it cannot be recovered locally and
 * the node can only rejoin under a new id. Otherwise an operator must investigate first.
 */
export class CorruptError extends ClusterError {
  readonly damage: Damage;
  readonly advice: string;
  readonly isUnrecoverable: boolean;

  constructor(damage: Damage, advice: string, isUnrecoverable: boolean) {
    const { file, offset, expected, found } = damage;
    const first = found.includes(unreadable)
      ? 'restart the node if the read error was temporary; otherwise '
      : '';
    const message = `Cannot read "${file}" at byte ${offset}: expected ${expected}, found ${found}; ${first}${advice}`;
    super('ERR_DISK_CORRUPT', message);
    this.damage = damage;
    this.advice = first + advice;
    this.isUnrecoverable = isUnrecoverable;
  }

  /** True if the file is intact but was written by a later release. */
  get isLaterRelease(): boolean {
    return isLaterRelease(this.damage);
  }
}

/** Creates the error for a corrupt file, with advice for the operator. */
export const corruptError = (damage: Damage, advice: string = moveAsideAdvice): CorruptError =>
  new CorruptError(damage, isLaterRelease(damage) ? laterReleaseAdvice : advice, false);

/** Creates the error for unrecoverable corruption. `what` describes the lost data. */
export function dataLostError(damage: Damage, what: string): CorruptError {
  if (isLaterRelease(damage)) return corruptError(damage);
  return new CorruptError(damage, `${what}, so ${rejoinAsNewAdvice}`, true);
}

/** Describes an intact file with an unknown format version. */
export const describeUnknownVersion = (version: number): string =>
  `format version ${version}, ${unknownToRelease}`;

/**
 * Runs `decode` on bytes whose checksum is correct. If they are malformed, the disk is not at fault, so they are
 * reported like an unknown format version: the node refuses to start, and nothing is repaired or set aside.
 */
export function decodeVerified<T>(file: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_BAD_FRAME') throw error;
    throw unknownContentsError(file, error.message);
  }
}

export const unknownContentsError = (file: string, reason: string): CorruptError =>
  corruptError({
    file,
    offset: 0,
    expected: 'a known format',
    found: `a correct checksum over contents ${unknownToRelease} (${reason})`,
  });

/**
 * Returns true if a later release wrote the file. Nothing is lost in that case, and nothing may be
 * moved aside.
 */
export const isLaterRelease = ({ found }: Damage): boolean => found.includes(unknownToRelease);

/** Returns true if the error means that the node can only rejoin under a new id. */
export const isUnrecoverableError = (error: unknown): boolean =>
  error instanceof CorruptError && error.isUnrecoverable;

/** Returns true if a file is damaged or missing, and not merely from a later release. */
export const isDamageError = (error: unknown): boolean =>
  error instanceof CorruptError && !error.isLaterRelease;
