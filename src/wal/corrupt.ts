import { ClusterError } from '../base/index.ts';
import { unreadable } from './unreadable.ts';

export type Damage = {
  readonly file: string;
  /** Byte in the file. */
  readonly offset: number;
  readonly expected: string;
  readonly found: string;
};

const setAside =
  'set the data folder aside and attach this node as a new one, or restore the folder whole';

const runThatRelease = 'run the release that wrote it, or a later one';

/** What a node must do that does not know any more what it promised, or what it held. */
export const comeBackAsNew =
  'it must not come back under its id: set the data folder aside and attach this node as a new one';

/**
 * Something in the folder is not what was written there. `isLost`: nothing here makes good for it, so
 * the node can only come back under another id; otherwise a person has to look first.
 */
export class CorruptError extends ClusterError {
  readonly damage: Damage;
  readonly advice: string;
  readonly isLost: boolean;

  constructor(damage: Damage, advice: string, isLost: boolean) {
    const { file, offset, expected, found } = damage;
    const first = found.includes(unreadable)
      ? 'start again if the disk reads it after all; else '
      : '';
    const message = `Cannot read "${file}" at byte ${offset}: expected ${expected}, found ${found}; ${first}${advice}`;
    super('ERR_DISK_CORRUPT', message);
    this.damage = damage;
    this.advice = first + advice;
    this.isLost = isLost;
  }

  /** A later release wrote it: nothing is damaged. */
  get isLaterRelease(): boolean {
    return isLaterRelease(this.damage);
  }
}

/** What a damaged file means for this node, and what its operator can do. */
export const corrupt = (damage: Damage, advice: string = setAside): CorruptError =>
  new CorruptError(damage, isLaterRelease(damage) ? runThatRelease : advice, false);

/** The same, where nothing is left to make good for it. `what`: what is lost, in words. */
export function lost(damage: Damage, what: string): CorruptError {
  if (isLaterRelease(damage)) return corrupt(damage);
  return new CorruptError(damage, `${what}, so ${comeBackAsNew}`, true);
}

/** Says that this release does not know a version; the bytes are sound. */
export const laterVersion = (version: number): string =>
  `format version ${version}, which this release does not know`;

/**
 * Runs `decode` on bytes whose checksum is correct. If they are malformed, the disk is not at fault, so they are
 * reported like an unknown format version: the node refuses to start, and nothing is repaired or set aside.
 */
export function decodeVerified<T>(file: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_BAD_FRAME') throw error;
    throw unknownContents(file, error.message);
  }
}

export const unknownContents = (file: string, reason: string): CorruptError =>
  corrupt({
    file,
    offset: 0,
    expected: 'a known format',
    found: `a correct checksum over contents which this release does not know (${reason})`,
  });

/** A later release was here: nothing is lost, and nothing may be set aside for it. */
export const isLaterRelease = ({ found }: Damage): boolean =>
  found.includes('which this release does not know');

/** Did recovery find that this folder's node can only come back under another id? */
export const isLost = (error: unknown): boolean => error instanceof CorruptError && error.isLost;
