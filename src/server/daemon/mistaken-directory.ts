// Recognises directories whose data an operator expects a node to serve, but in which it would
// start empty and pass every probe.
import { readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { type Advice, formatShellCommand } from '../../base/index.ts';
import { systemErrorCode } from '../../io/system/index.ts';

const list = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);

/** A node that is rejoining has moved its identity file aside. */
const isNodeFile = (name: string): boolean => name === 'node' || name === 'rejoin';

const chooseEmpty = 'choose an empty directory';

/**
 * Explains why a new node must not start in `directory`, or returns `null`. A directory that a node
 * has already used is always accepted.
 */
export async function explainMistakenDirectory(
  directory: string,
  advice: Advice,
): Promise<string | null> {
  const names = await list(directory);
  if (names.some(isNodeFile)) return null;
  const nested = await list(join(directory, 'member/doozer'));
  if (nested.some(isNodeFile) || nested.includes('starts'))
    return `it belongs to doozer-etcd; choose "${join(directory, 'member/doozer')}"`;
  const own = await findEtcdDatabase(directory, names);
  if (own !== null) return describeMigration(own, advice);

  const nodes: string[] = [];
  let inside: string | null = null;
  for (const name of names) {
    const path = join(directory, name);
    const children = await list(path);
    if (children.includes('node') && children.includes('state')) nodes.push(name);
    if (children.includes('member') && (await list(join(path, 'member'))).includes('doozer'))
      nodes.push(name);
    // Debian's package uses /var/lib/etcd/default, and etcd's own default is NAME.etcd.
    inside ??= await findEtcdDatabase(path, children);
  }
  if (nodes.length > 0)
    return `it contains the data directories ${nodes.join(', ')}: choose one of them, or an empty directory`;
  return inside === null ? explainOtherData(directory, names) : describeMigration(inside, advice);
}

async function findEtcdDatabase(
  directory: string,
  names: readonly string[],
): Promise<string | null> {
  if (names.includes('member') && (await isEtcdMember(join(directory, 'member'))))
    return join(directory, 'member/snap/db');
  if (names.includes('snap') && (await list(join(directory, 'snap'))).includes('db'))
    return join(directory, 'snap/db');
  if (names.includes('db') && resolve(directory).endsWith(join('member', 'snap')))
    return join(directory, 'db');
  // The WAL may be on a disk of its own, and does not record where the database is.
  if (names.some((name) => /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/.test(name))) {
    const snap = join(dirname(resolve(directory)), 'snap');
    const isBeside = (await list(snap)).includes('db');
    return isBeside ? join(snap, 'db') : 'ETCD_DATA_DIR/member/snap/db';
  }
  return null;
}

/**
 * etcd makes `member` private, so a node that runs as another user sees only its name. doozer-etcd
 * leaves an empty `wal`.
 */
const isEtcdMember = (directory: string): Promise<boolean> =>
  readdir(directory).then(
    async (names) => names.includes('snap') || (await list(join(directory, 'wal'))).length > 0,
    (error: unknown) => systemErrorCode(error) === 'EACCES',
  );

const describeMigration = (database: string, { importEtcd }: Advice): string =>
  `it contains the data of etcd, which must be imported. Stop the clients of etcd, run "etcdctl snapshot save etcd.db" against etcd, and stop it. ${importEtcd(database)}`;

async function explainOtherData(
  directory: string,
  names: readonly string[],
): Promise<string | null> {
  const has = async (name: string, pattern: RegExp): Promise<boolean> =>
    names.includes(name) && (await list(join(directory, name))).some((file) => pattern.test(file));
  if (names.includes('doozer-backup')) {
    const restore = formatShellCommand(['doozerd', 'restore', 'DIR', '--from', directory]);
    return `it is a backup store; pass it as --backup, or run "${restore} --cluster NAME"`;
  }
  if (names.some((name) => /^(\d{8,16}\.seg|\d{16}-\d{16}\.snap)$/.test(name)))
    return `it is part of a node's data directory; choose "${dirname(resolve(directory))}"`;
  if (await has('raft', /^(raft\.db|wal)$/))
    return `it contains the data of Consul or a similar server, which doozerd cannot read; ${chooseEmpty}`;
  if (await has('version-2', /^(log|snapshot)\./))
    return `it contains the data of ZooKeeper, which doozerd cannot read; ${chooseEmpty}`;
  return null;
}
