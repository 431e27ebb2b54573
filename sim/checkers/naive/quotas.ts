// The reference model of directory quotas. It keeps no totals, and counts the files each time.
import { decodeUtf8 } from '../../../src/base/index.ts';
import { locateJobRecord } from '../../../src/core/locks/index.ts';
import { expiryBase } from './expiry.ts';
import type { NaiveFile, NaiveTree } from './tree.ts';

export type QuotaMaximums = {
  readonly path: string;
  readonly filesMax: number | null;
  readonly bytesMax: number | null;
};

export type NaiveQuota = QuotaMaximums & { readonly files: number; readonly bytes: number };

export type FileSize = readonly [path: string, valueBytes: number];

const bytesPerFile = 400;

/** Returns the directory whose quota the file at `path` sets, or `null`. */
export function parseQuotaPath(path: string): string | null {
  const match = /^\/ctl\/quota(\/.*)?\/\.quota$/.exec(path);
  return match && (match[1] ?? '/');
}

/** Returns nothing unless `path` is a quota's file. */
export function parseQuotaFile(path: string, file: { readonly body: Uint8Array }): QuotaMaximums[] {
  const directory = parseQuotaPath(path);
  if (directory === null) return [];
  const { files = null, bytes = null } = JSON.parse(decodeUtf8(file.body));
  return [{ path: directory, filesMax: files, bytesMax: bytes }];
}

export function measureQuota(quota: QuotaMaximums, all: readonly FileSize[]): NaiveQuota {
  const prefix = quota.path === '/' ? '/' : `${quota.path}/`;
  const counted = all.filter(
    ([path]) => path.startsWith(prefix) && !`${path}/`.startsWith('/ctl/'),
  );
  const bytes = counted.reduce(
    (sum, [path, length]) => sum + bytesPerFile + path.length + length,
    0,
  );
  return { ...quota, files: counted.length, bytes };
}

/** Returns true if the directory has grown in a measure in which it is now beyond its quota. */
export const isGrowthRefused = (before: NaiveQuota, after: NaiveQuota): boolean =>
  after.files > Math.max(before.files, after.filesMax ?? Infinity) ||
  after.bytes > Math.max(before.bytes, after.bytesMax ?? Infinity);

const measureAt = (tree: NaiveTree, quota: QuotaMaximums, revision: number): NaiveQuota =>
  measureQuota(
    quota,
    tree.filesBelow(quota.path, revision).map(([path, { body }]) => [path, body.length]),
  );

export const listQuotas = (tree: NaiveTree, revision: number): NaiveQuota[] =>
  tree
    .filesBelow('/ctl/quota', revision)
    .flatMap(([path, file]) => parseQuotaFile(path, file))
    .map((quota) => measureAt(tree, quota, revision));

/** The workloads never fill the reserve, so the model knows only who may use it. */
function isReserved(tree: NaiveTree, path: string, { body, lease }: NaiveFile): boolean {
  if (tree.behaviourVersion < 10 || body.length > 32 * 1024 || path.startsWith('/etcd/'))
    return false;
  if (/\/\.queue\/(marker|claims\/[^/]+)$/.test(path)) return true;
  const { jobPrefix = '', kind } = locateJobRecord(path) ?? {};
  const isRecord =
    kind === 'checkpoint' ? tree.fileAt(`${jobPrefix}.layout`) !== null : kind !== undefined;
  return isRecord || (lease > 0 && lease < expiryBase && /^\/lock\/|\/\d{16}$/.test(path));
}

/** The workloads move jobs only as a queue does, so the model only counts and measures them. */
function movesJobs(tree: NaiveTree): boolean {
  let [written, deleted, bytes] = [0, 0, 0];
  for (const { path, revision } of tree.lastCommandEvents) {
    if (!path.includes('/.queue/')) return false;
    if (!/\/\.queue\/(ready|delayed|held|failed)\//.test(path)) continue;
    const [file, previous] = [tree.fileAt(path, revision), tree.fileAt(path, revision - 1)];
    if (file !== null) [written, bytes] = [written + 1, bytes + path.length + file.body.length];
    if (previous !== null)
      [deleted, bytes] = [deleted + 1, bytes - path.length - previous.body.length];
  }
  return tree.behaviourVersion >= 10 && written > 0 && written <= deleted && bytes <= 256 * written;
}

/** Returns true if a quota must refuse the last command. */
export function exceedsQuota(tree: NaiveTree): boolean {
  if (movesJobs(tree)) return false;
  const revisionBefore = tree.revision - tree.lastCommandEvents.length;
  return listQuotas(tree, tree.revision).some((quota) => {
    const before = measureAt(tree, quota, revisionBefore);
    let { files, bytes } = quota;
    let deletedBytes = 0;
    for (const { path, revision } of tree.lastCommandEvents) {
      const [file, previous] = [tree.fileAt(path, revision), tree.fileAt(path, revision - 1)];
      const [now, was] = [file, previous].map((one) =>
        measureQuota(quota, one === null ? [] : [[path, one.body.length]]),
      ) as [NaiveQuota, NaiveQuota];
      if (file === null) deletedBytes += was.bytes;
      else if (isReserved(tree, path, file)) {
        files -= now.files - was.files;
        bytes -= now.bytes - was.bytes;
      }
    }
    const isMove =
      tree.behaviourVersion >= 10 &&
      deletedBytes > 0 &&
      bytes - before.bytes <= deletedBytes / 4 + 256;
    const after = { ...quota, files, bytes: isMove ? before.bytes : bytes };
    return isGrowthRefused(before, quota) && isGrowthRefused(before, after);
  });
}
