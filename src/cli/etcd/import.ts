// `doozer etcd import`: verifies a snapshot, checks the limits, and writes it in chunks.
import { ClusterError, formatByteSize, formatCount, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { etcdDirectory, etcdKeyToPath } from '../../core/paths/index.ts';
import {
  compactKeysVersion,
  etcdKeyUsage,
  importedRevisionMax,
  largePartBytes,
  overheadBytes,
} from '../../core/tree/index.ts';
import {
  EtcdSnapshotReader,
  type KeyValue,
  SnapshotFileError,
  type SnapshotSummary,
} from '../../protocol/etcd/index.ts';
import { isFlagOn } from '../arguments/flags.ts';
import { quote } from '../arguments/quoted.ts';
import { CliError, status } from '../output/cli-error.ts';
import { formatBar, withProgress } from '../output/progress.ts';
import type { CommandContext } from '../subcommand.ts';
import { toImportedAuth } from './import-auth.ts';
import { ImportCommands, ImportRejected } from './import-commands.ts';
import { SnapshotFile } from './snapshot-file.ts';

type Progress = (label: string, total: number) => (done: number) => void;

/** Smaller than the limits, so that applying a chunk does not delay other clients for long. */
const chunkKeysMax = limits.etcdImportKeysMax / 4;
const chunkBytesMax = 512 * 1024;
const chunksInFlightMax = 2;
const leasesInFlightMax = 256;

const consequences = {
  none: { effect: 'none' },
  begun: {
    effect: 'unknown',
    explanation: 'The etcd API is unavailable until an import completes. Run the command again.',
  },
  finishing: {
    effect: 'unknown',
    explanation:
      'The import may be complete. Run the command again: if it reports that the cluster already has keys, it is.',
  },
} as const;

type ImportSize = {
  readonly totalBytes: number;
  /** The total on a cluster before `compactKeysVersion`, where each key counts more. */
  readonly earlierTotalBytes: number;
  readonly largeValueBytes: number;
};

export async function importSnapshot(context: CommandContext, path: string): Promise<void> {
  let file: SnapshotFile | undefined;
  let commands: ImportCommands | undefined;
  try {
    const opened = new SnapshotFile(path);
    file = opened;
    const reader = new EtcdSnapshotReader(opened);
    const result = await withProgress(context.terminal, async (show) => {
      const progress: Progress = (label, total) => (done) =>
        show(() => `${label} ${formatBar(done, total)}`);
      if (!isFlagOn(context.flags, 'skip-hash-check'))
        opened.verifyHash(progress('verifying', opened.size));
      const snapshot = reader.readSummary((count) => show(() => `${count} changes read`));
      const size = checkLimits(snapshot, progress('checking', snapshot.keyCount));
      const users = isFlagOn(context.flags, 'skip-users') ? null : toImportedAuth(snapshot.auth);

      const client = await context.connect();
      // The keys of an unfinished import count as used memory until `begin` has removed them.
      const hasKeys = (await client.stat(etcdDirectory)) !== null;
      await checkCluster(client, size, hasKeys);
      commands = new ImportCommands(client);
      const auth = users !== null && (await commands.acceptsUsers(users)) ? users : null;
      await commands.begin();
      if (hasKeys) await checkCluster(client, size, false);

      const expiredKeys = await write(commands, snapshot, progress);
      opened.verifyUnchanged();
      return {
        snapshot,
        expiredKeys,
        hasUsers: auth !== null,
        revision: await commands.finish(snapshot.revision, auth),
      };
    });
    commands = undefined;
    await report(context, result.snapshot, result);
  } catch (error) {
    const state = commands?.state ?? 'none';
    const isOwn = error instanceof SnapshotFileError || error instanceof ImportRejected;
    if (!isOwn && !(error instanceof ClusterError && state !== 'none')) throw error;
    const line = `doozer: cannot import ${path}: ${error.message}`;
    throw new CliError(line, status.failed, consequences[state]);
  } finally {
    file?.close();
  }
}

async function checkCluster(
  client: Client,
  size: ImportSize,
  ignoresUsage: boolean,
): Promise<void> {
  const { disk, memory, replica } = await client.admin.health();
  if (replica) throw new ImportRejected('the node is a replica; connect to a member with -a');
  // Change ids came with the same behaviour version.
  const totalBytes = client.admin.getChangeId() === null ? size.earlierTotalBytes : size.totalBytes;
  const needs = [
    ['disk', disk, totalBytes, '--disk-quota'],
    ['memory', memory, disk ? totalBytes - size.largeValueBytes : totalBytes, '--quota'],
  ] as const;
  for (const [resource, quota, bytes, flag] of needs) {
    if (!quota) continue;
    const freeBytes = Math.max(0, quota.quotaBytes - (ignoresUsage ? 0 : quota.usedBytes));
    if (bytes <= freeBytes) continue;
    throw new ImportRejected(
      `it needs about ${formatByteSize(bytes)}, but the ${resource} quota of node ${quota.limitedBy} leaves ${formatByteSize(freeBytes)}; raise ${flag}`,
    );
  }
}

/** Writes all keys and leases. Returns the number of keys whose lease expired in the meantime. */
async function write(
  commands: ImportCommands,
  snapshot: SnapshotSummary,
  progress: Progress,
): Promise<number> {
  const leaseIds = new Set(snapshot.leases.map(({ id }) => id));
  const onProgress = progress('importing', snapshot.keyCount + leaseIds.size);
  let done = 0;
  let expiredKeys = 0;
  const writeKeys = (keys: Iterable<KeyValue>): Promise<void> =>
    forEachConcurrently(toChunks(keys), chunksInFlightMax, async (chunk) => {
      const skipped = await commands.addKeys(chunk);
      expiredKeys += skipped;
      done += chunk.length;
      onProgress(done);
    });
  function* selectKeys(isLeased: boolean): Generator<KeyValue> {
    for (const kv of snapshot.keys()) {
      // etcd keeps a key for ever if its lease is missing from the database.
      if (leaseIds.has(kv.lease) === isLeased) yield isLeased ? kv : { ...kv, lease: 0n };
    }
  }
  // Leases come late, because they start to run and clients cannot renew them during the import.
  await writeKeys(selectKeys(false));
  const longestFirst = snapshot.leases.toSorted((a, b) => b.ttl - a.ttl);
  await forEachConcurrently(longestFirst.values(), leasesInFlightMax, async (lease) => {
    await commands.addLease(lease);
    onProgress(++done);
  });
  if (leaseIds.size > 0) await writeKeys(selectKeys(true));
  return expiredKeys;
}

export function* toChunks(keys: Iterable<KeyValue>): Generator<KeyValue[]> {
  let chunk: KeyValue[] = [];
  let bytes = 0;
  for (const kv of keys) {
    const size = kv.key.length + kv.value.length;
    if (chunk.length === chunkKeysMax || (chunk.length > 0 && bytes + size > chunkBytesMax)) {
      yield chunk;
      chunk = [];
      bytes = 0;
    }
    chunk.push(kv);
    bytes += size;
  }
  if (chunk.length > 0) yield chunk;
}

/** After a failure, starts no further item and rejects once those in flight have ended. */
async function forEachConcurrently<T>(
  items: IterableIterator<T>,
  concurrency: number,
  handle: (item: T) => Promise<void>,
): Promise<void> {
  const errors: unknown[] = [];
  const work = async (): Promise<void> => {
    try {
      for (const item of items) {
        if (errors.length > 0) return;
        await handle(item);
      }
    } catch (error) {
      errors.push(error);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  if (errors.length > 0) throw errors[0];
}

async function report(
  { print }: CommandContext,
  { keyCount, leases, revision: sourceRevision, auth }: SnapshotSummary,
  { expiredKeys, revision, hasUsers }: { expiredKeys: number; revision: number; hasUsers: boolean },
): Promise<void> {
  const keys = keyCount - expiredKeys;
  const lines = [
    `imported ${formatCount(keys, 'key')} and ${formatCount(leases.length, 'lease')} from revision ${sourceRevision}; the revision is now ${revision}`,
  ];
  if (expiredKeys > 0)
    lines.push(`skipped ${formatCount(expiredKeys, 'key')} whose lease expired during the import`);
  const list = (names: readonly string[]): string =>
    names.map((name) => JSON.stringify(name)).join(', ');
  const [users = [], roles = []] = [auth.users, auth.roles].map((all) =>
    all.map(({ name }) => name),
  );
  if (hasUsers) {
    lines.push(
      `imported ${formatCount(users.length, 'user')} and ${formatCount(roles.length, 'role')}${auth.isEnabled ? '; authentication is enabled' : ''}`,
    );
  } else {
    if (users.length > 0) lines.push(`users not imported: ${list(users)}`);
    if (roles.length > 0) lines.push(`roles not imported: ${list(roles)}`);
    if (users.length + roles.length > 0)
      lines.push('create their replacements with "doozer access"');
  }
  const json = {
    keys,
    leases: leases.length,
    expiredKeys,
    sourceRevision,
    revision,
    users,
    roles,
    usersImported: hasUsers,
  };
  await print(`${lines.join('\n')}\n`, json);
}

const listedProblemsMax = 10;
const quotedKeyBytesMax = 200;

const describeKey = (key: string): string =>
  quote(Buffer.from(key.slice(0, quotedKeyBytesMax), 'latin1')) +
  (key.length > quotedKeyBytesMax ? '...' : '');

/**
 * Checks a snapshot against the limits of a cluster, and estimates the memory that it needs there.
 *
 * @throws SnapshotFileError with the keys and leases that exceed a limit.
 */
export function checkLimits(
  snapshot: SnapshotSummary,
  onKey: (count: number, kv: KeyValue) => void,
): ImportSize {
  const problems: string[] = [];
  let problemCount = 0;
  const check = (value: number, max: number, describe: () => string): void => {
    if (value > max && ++problemCount <= listedProblemsMax)
      problems.push(`${describe()} is ${value}, but the limit is ${max}`);
  };
  const directories = new Set<string>();
  let largeValueBytes = 0;
  let [keyBytes, earlierKeyBytes] = [0, 0];
  let fileBytes = snapshot.leases.length * (overheadBytes.lease + overheadBytes.etcdLease);
  let count = 0;
  for (const kv of snapshot.scanKeys()) {
    const { key, value, version, lease } = kv;
    const path = etcdKeyToPath(key);
    const bytes = key.length + value.length;
    check(path.length, limits.pathBytesMax, () => `the path length of ${describeKey(key)}`);
    check(bytes, limits.etcdRequestBytesCeiling, () => `the size of ${describeKey(key)}`);
    check(version, importedRevisionMax, () => `the version of ${describeKey(key)}`);
    if (lease !== 0n) fileBytes += overheadBytes.leasedFile;
    fileBytes += overheadBytes.file + path.length + value.length;
    keyBytes += etcdKeyUsage(compactKeysVersion, key);
    earlierKeyBytes += etcdKeyUsage(compactKeysVersion - 1, key);
    largeValueBytes += largePartBytes(value.length);
    for (let end = path.lastIndexOf('/'); end > 0; end = path.lastIndexOf('/', end - 1)) {
      if (directories.has(path.slice(0, end))) break;
      directories.add(path.slice(0, end));
    }
    onKey(++count, kv);
  }
  check(snapshot.revision, importedRevisionMax, () => 'the revision');
  for (const { id, ttl } of snapshot.leases) {
    const name = `lease ${id.toString(16).padStart(16, '0')}`;
    check(ttl, limits.etcdLeaseSecondsMax, () => `the TTL of ${name}`);
  }
  if (problemCount > problems.length) problems.push(`and ${problemCount - problems.length} more`);
  if (problemCount > 0) {
    const advice = 'it exceeds limits; change the following in etcd and take another snapshot';
    throw new SnapshotFileError([advice, ...problems].join('\n  '));
  }
  fileBytes += directories.size * overheadBytes.directory;
  return {
    totalBytes: fileBytes + keyBytes,
    earlierTotalBytes: fileBytes + earlierKeyBytes,
    largeValueBytes,
  };
}
