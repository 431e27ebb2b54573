// The node keeps its files inside `member`, because scripts test, delete and replace that directory
// to find, wipe and restore a member of etcd.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import {
  checkLimits,
  SnapshotFile,
  splitLastRevision,
  splitWithUnknownValues,
  toChunks,
  toImportedAuth,
} from '../../agent/mirror/index.ts';
import { formatShellCommand } from '../../base/index.ts';
import { rootName } from '../../core/tree/index.ts';
import {
  EtcdSnapshotReader,
  isAuthWithheld,
  type KeyValue,
  readRestoredMembers,
  type SnapshotAuth,
  SnapshotFileError,
  type SnapshotSummary,
} from '../../protocol/etcd/index.ts';
import type { InitialEtcdData } from '../../server/daemon/index.ts';
import { unusableOptionError } from '../node-settings/setting.ts';
import { isBarrier } from './etcd-barrier.ts';
import { createMarker, syncDirectory } from './sync.ts';

const firstLogName = '0000000000000000-0000000000000000.wal';
/** Far more than the records that a restore writes. */
const logHeadBytes = 256 * 1024;
const keysPerHashUpdate = 256;

/** `starts` shows that a node has run here even if its identity file is lost. */
const hasNodeFiles = (path: string): boolean =>
  ['node', 'rejoin', 'starts'].some((name) => existsSync(join(path, name)));

const hasLogFiles = (path: string): boolean =>
  existsSync(path) && readdirSync(path).some((name) => name.endsWith('.wal'));

function rejectFile(flag: string, path: string): void {
  if (existsSync(path) && !statSync(path).isDirectory())
    throw unusableOptionError(`cannot use "${path}" for ${flag}: it is not a directory`);
}

/** Adds a user root without a password, so that only the node's secret grants access. @throws SnapshotFileError */
function replaceWithheldAuth(
  auth: SnapshotAuth,
  hasSecret: boolean,
  warn: (message: string) => void,
): SnapshotAuth {
  const problem = 'an account has saved the snapshot from a protected cluster, so it has no users';
  if (!hasSecret)
    throw new SnapshotFileError(
      `${problem}; start all members with the same DOOZERD_PEER_SECRET, which then serves as the password of root`,
    );
  warn(
    `${problem}; authentication is enabled, so log in as root with the nodes' secret, and add the users again`,
  );
  return { ...auth, users: [{ name: rootName, passwordHash: null, roles: [rootName] }] };
}

/** The directory of `--data-dir`. */
export class EtcdDataDirectory {
  /** The node's own data directory. */
  readonly doozerDataPath: string;
  readonly hasDoozerData: boolean;
  /** The URLs of each member, this one first, if `etcdutl snapshot restore` has created the directory. */
  readonly restoredPeerUrls: readonly (readonly string[])[] | undefined;
  readonly memberDirectory: string;
  /** Where etcd keeps its database. */
  readonly databasePath: string;
  readonly #path: string;
  readonly #walDirectory: string;
  #database: SnapshotFile | null = null;

  /** @throws CliError if etcd has run in the directory. */
  constructor(path: string, walDirectory?: string) {
    this.#path = path;
    this.memberDirectory = join(path, 'member');
    this.doozerDataPath = hasNodeFiles(path) ? path : join(this.memberDirectory, 'doozer');
    this.hasDoozerData = hasNodeFiles(this.doozerDataPath);
    this.databasePath = join(this.memberDirectory, 'snap', 'db');
    const ownWal = join(this.memberDirectory, 'wal');
    const hasDatabase = existsSync(this.databasePath) && !isBarrier(this.databasePath);
    // The log of the etcd that this node has replaced may still be in --wal-dir.
    const usesOwnWal = hasLogFiles(ownWal) || (this.hasDoozerData && !hasDatabase);
    this.#walDirectory = usesOwnWal ? ownWal : (walDirectory ?? ownWal);
    rejectFile('--data-dir', path);
    rejectFile('--wal-dir', this.#walDirectory);
    const hasEtcdFiles = hasLogFiles(this.#walDirectory) || (!this.hasDoozerData && hasDatabase);
    this.restoredPeerUrls = hasEtcdFiles ? this.#readRestoredPeerUrls() : undefined;
  }

  /** Reads and checks the restored database. `hasSecret`: the node has a read-write secret. @throws CliError */
  readRestoredData(hasSecret: boolean, warn: (message: string) => void): InitialEtcdData {
    const path = this.databasePath;
    return explainFailure(path, () => {
      const file = new SnapshotFile(path);
      this.#database = file;
      const snapshot = new EtcdSnapshotReader(file).readSummary({ checksum: crc32 });
      const { totalBytes } = checkLimits(snapshot);
      const auth = isAuthWithheld(snapshot.auth)
        ? replaceWithheldAuth(snapshot.auth, hasSecret, warn)
        : snapshot.auth;
      // The node retains `readChunks`, which therefore must not refer to the list of keys.
      const { keyCount, leases, revision } = snapshot;
      const split = splitLastRevision(snapshot) ?? splitWithUnknownValues(snapshot);
      // An empty revision ends the watches that would otherwise miss the last changes.
      const losesChanges = split === null && snapshot.lastChangeCount > 0;
      const { keys } = split?.before ?? snapshot;
      const leaseIds = new Set(leases.map(({ id }) => id));
      // etcd keeps a key for ever if its lease is missing from the database.
      const withKnownLease = (kv: KeyValue): KeyValue =>
        kv.lease === 0n || leaseIds.has(kv.lease) ? kv : { ...kv, lease: 0n };
      function* readKeys(): Generator<KeyValue> {
        for (const kv of keys()) yield withKnownLease(kv);
      }
      const description = `revision ${revision}, ${keyCount} keys`;
      return {
        path,
        description,
        digest: computeDigest(snapshot),
        totalBytes,
        revision: losesChanges ? revision + 1 : revision,
        leases,
        auth: toImportedAuth(auth),
        readChunks: () => toChunks(readKeys()),
        lastChanges: split?.changes.map(withKnownLease) ?? null,
      };
    });
  }

  /**
   * Marks the restored files, to tell an interrupted import from files that were put beside older data.
   *
   * @throws CliError in the second case.
   */
  beginImport(): void {
    if (existsSync(this.#importMarker)) return;
    if (this.hasDoozerData)
      throw unusableOptionError(
        `cannot import "${this.databasePath}": "${this.doozerDataPath}" already has a node's data. Restore the snapshot into a new directory, or, to keep the node's data, run: ${this.#formatMovesAside()}`,
      );
    createMarker(this.#importMarker);
  }

  get #importMarker(): string {
    return join(this.memberDirectory, 'snap', 'importing');
  }

  /**
   * Moves the files of a finished import to `member/imported`, so that they are never imported
   * again. Also completes an interrupted move.
   */
  setRestoredFilesAside(): void {
    if (!existsSync(this.#importMarker)) return;
    this.#database?.close();
    const hasLog = this.restoredPeerUrls !== undefined;
    const isTaken = (path: string) =>
      existsSync(join(path, 'snap')) || (hasLog && existsSync(join(path, 'wal')));
    let aside = join(this.memberDirectory, 'imported');
    for (let n = 2; isTaken(aside); n++) aside = join(this.memberDirectory, `imported-${n}`);
    mkdirSync(aside, { recursive: true, mode: 0o700 });
    if (hasLog) this.#moveLogAside(aside);
    renameSync(join(this.memberDirectory, 'snap'), join(aside, 'snap'));
  }

  /** Syncs the move, because no node could start on a log without its database. */
  #moveLogAside(aside: string): void {
    if (this.#walDirectory === join(this.memberDirectory, 'wal')) {
      renameSync(this.#walDirectory, join(aside, 'wal'));
      return syncDirectory(this.memberDirectory);
    }
    // A directory from --wal-dir may be a mount point, which cannot be moved.
    const log = join(this.#walDirectory, firstLogName);
    renameSync(log, `${log}.imported`);
    syncDirectory(this.#walDirectory);
  }

  #formatMovesAside(): string {
    const paths = ['wal', 'snap']
      .map((name) => resolve(this.memberDirectory, name))
      .filter(existsSync);
    return paths.map((path) => formatShellCommand(['mv', path, `${path}.etcd`])).join(' && ');
  }

  #readRestoredPeerUrls(): string[][] {
    const path = join(this.#walDirectory, firstLogName);
    const members = existsSync(path)
      ? explainFailure(path, () => readRestoredMembers(readHead(path)))
      : null;
    if (members !== null) return members;
    if (this.hasDoozerData) {
      throw unusableOptionError(
        `cannot use "${this.#path}": both etcd and doozer have run in it, and each has its own data. Keep "${this.doozerDataPath}". To continue with doozer's data, without the writes that etcd accepted, stop etcd and run: ${this.#formatMovesAside()}`,
      );
    }
    if (!hasLogFiles(this.#walDirectory))
      throw unusableOptionError(
        `cannot use "${this.databasePath}" without a log in "${this.#walDirectory}": set --wal-dir if the log is elsewhere, or load the file into a new directory with "etcdutl snapshot restore"`,
      );
    throw unusableOptionError(
      `cannot use "${this.#path}": etcd has run in it, so its database may lack the last writes. Stop the clients, run "etcdctl snapshot save etcd.db" against etcd, and stop all members. Then move each data directory and any --wal-dir aside, and create a new one with "etcdutl snapshot restore etcd.db"`,
    );
  }
}

/** Covers only the contents. The file itself differs between members, because the restore writes to it. */
function computeDigest({ auth, liveKeys }: SnapshotSummary): string {
  const hash = createHash('sha256');
  let text = JSON.stringify(auth);
  let count = 0;
  for (const { key, valueLength, valueChecksum } of liveKeys) {
    text += `${key.length} ${valueLength} ${valueChecksum} ${key}`;
    if (++count % keysPerHashUpdate !== 0) continue;
    hash.update(text);
    text = '';
  }
  return hash.update(text).digest('hex').slice(0, 16);
}

function readHead(path: string): Uint8Array {
  const file = new SnapshotFile(path);
  try {
    return file.read(0, Math.min(file.size, logHeadBytes));
  } finally {
    file.close();
  }
}

function explainFailure<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof SnapshotFileError)) throw error;
    throw unusableOptionError(`cannot import "${path}": ${error.message}`);
  }
}
