/*
 * The layout of a backup store. It must not change, because stores outlive releases.
 *
 * - `doozer-backup`: the marker that `doozer backup init` writes.
 * - `CLUSTER/epochs/EPOCH/claim` and `outcome`: the node that claimed the epoch, and whether the
 *   epoch started.
 * - `CLUSTER/EPOCH-ID/log/FIRST-LAST-TIME-SUM[-final]`: an increment. A final one is not merged any
 *   further.
 * - `CLUSTER/EPOCH-ID/full/INDEX-TIME-DIGEST/CHUNK` and `end`: a full copy.
 * - `CLUSTER/EPOCH-ID/verified/TIME`: a test restore succeeded while the full copy was still
 *   current.
 *
 * Numbers are zero-padded so that names sort in log order. TIME is when the last entry was
 * committed, in ms since 1970.
 */
import type { ClusterId, Lineage } from '../../base/index.ts';

export const markerName = 'doozer-backup';

const padded = (n: number, digits: number): string => String(n).padStart(digits, '0');

const [epochDigits, indexDigits, timeDigits, pieceDigits] = [8, 16, 15, 6];

export const epochsFolder = (cluster: ClusterId): string => `${cluster}/epochs`;
const epochFolder = (cluster: ClusterId, epoch: number): string =>
  `${epochsFolder(cluster)}/${padded(epoch, epochDigits)}`;
export const claimName = (cluster: ClusterId, epoch: number): string =>
  `${epochFolder(cluster, epoch)}/claim`;
export const outcomeName = (cluster: ClusterId, epoch: number): string =>
  `${epochFolder(cluster, epoch)}/outcome`;

const dataFolder = ({ clusterId, epoch, epochId }: Lineage): string =>
  `${clusterId}/${padded(epoch, epochDigits)}-${epochId || 'first'}`;
export const logFolder = (lineage: Lineage): string => `${dataFolder(lineage)}/log`;
export const fullFolder = (lineage: Lineage): string => `${dataFolder(lineage)}/full`;

export const verifiedFolder = (lineage: Lineage): string => `${dataFolder(lineage)}/verified`;
export const verifiedName = (lineage: Lineage, wallMs: number): string =>
  `${verifiedFolder(lineage)}/${padded(wallMs, timeDigits)}`;

/** Sorts after every name under the data prefix of `lineage`, and before the next prefix. */
export const namesAfterData = (lineage: Lineage): string => `${dataFolder(lineage)}0`;

/** Returns the epoch that an increment or a full copy of `clusterId` belongs to. */
export function parseDataName(clusterId: ClusterId, name: string): Lineage | null {
  const [, epoch, id] = /^[^/]+\/(\d{8})-([^/]+)\/(?:log|full)\//.exec(name) ?? [];
  if (id === undefined) return null;
  return { clusterId, epoch: Number(epoch), epochId: id === 'first' ? '' : id };
}

/**
 * The parsed name of an increment with entries `first` to `last`. It is final if it was merged or
 * is already large enough.
 */
export type LogName = {
  readonly first: number;
  readonly last: number;
  readonly wallMs: number;
  readonly isFinal: boolean;
};

export function logName(
  lineage: Lineage,
  { first, last, wallMs, isFinal }: LogName,
  sum: Uint8Array,
): string {
  const digits = [...sum.subarray(0, 8)].map((byte) => byte.toString(16).padStart(2, '0')).join('');
  const range = `${padded(first, indexDigits)}-${padded(last, indexDigits)}`;
  return `${logFolder(lineage)}/${range}-${padded(wallMs, timeDigits)}-${digits}${isFinal ? '-final' : ''}`;
}

/**
 * Returns the name after which to list increments that start at `index` or later. A merged
 * increment that starts earlier may also contain `index`.
 */
export const logNamesFrom = (lineage: Lineage, index: number): string =>
  `${logFolder(lineage)}/${padded(index, indexDigits)}`;

export function parseLogName(name: string): LogName | null {
  const [, first, last, wallMs, final] =
    /\/log\/(\d{16})-(\d{16})-(\d{15})-[0-9a-f]{16}(-final)?$/.exec(name) ?? [];
  // Beyond 2^53, adding 1 does not change an index, so a restore would never get past it.
  if (first === undefined || !Number.isSafeInteger(Number(last))) return null;
  const isFinal = final !== undefined;
  return { first: Number(first), last: Number(last), wallMs: Number(wallMs), isFinal };
}

/** The parsed name of a full copy of the state at `index`. */
export type FullName = { readonly index: number; readonly wallMs: number };

export const fullName = (lineage: Lineage, { index, wallMs }: FullName, digest: string): string =>
  `${fullFolder(lineage)}/${padded(index, indexDigits)}-${padded(wallMs, timeDigits)}-${digest.slice(0, 16)}`;
export const pieceName = (full: string, piece: number): string =>
  `${full}/${padded(piece, pieceDigits)}`;
export const endName = (full: string): string => `${full}/end`;

/** `isEnd` marks the object that completes the full copy. */
export function parseFullName(
  name: string,
): (FullName & { readonly full: string; readonly isEnd: boolean }) | null {
  const [, full = '', index, wallMs, last] =
    /^(.*\/full\/(\d{16})-(\d{15})-[0-9a-f]{16})\/(end|\d{6})$/.exec(name) ?? [];
  if (index === undefined) return null;
  return { full, index: Number(index), wallMs: Number(wallMs), isEnd: last === 'end' };
}

/** Returns the epoch number in the name of a claim or an outcome. */
export function parseEpochName(name: string): number | null {
  const [, epoch] = /\/epochs\/(\d{8})\/(?:claim|outcome)$/.exec(name) ?? [];
  return epoch === undefined ? null : Number(epoch);
}
