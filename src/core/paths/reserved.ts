import type { NodeId } from '../../base/index.ts';
import { baseName, isBelow, joinPath, type Path, parentPath, path } from './path.ts';

/*
 * The layout of /ctl:
 *
 * - /ctl/name: the cluster's name, written at bootstrap
 * - /ctl/node/ID/NAME: information that node ID publishes, deleted when it is removed
 * - /ctl/replicas/ID: the address of replica ID, until it stops cleanly
 * - /ctl/cal/SLOT: a voter slot, created by operators and filled by the cluster
 * - /ctl/roster: the members that were added, updated or removed through the etcd API
 * - /ctl/ns/CLUSTER/ID: an address of CLUSTER (name service)
 * - /ctl/boot/CLUSTER: the node that bootstraps CLUSTER (name service)
 * - /ctl/kept/CLUSTER/ID: a node whose data directory holds CLUSTER (name service)
 * - /ctl/access/NAME: the permissions and secret hash of client NAME
 * - /ctl/seen/NAME: when and from where that client was last seen
 * - /ctl/quota/DIRECTORY/.quota: the quota of DIRECTORY
 * - /ctl/etcd-auth: the users and roles of the etcd API
 * - /ctl/keys/SPACE: the keys issued in SPACE
 * - /ctl/keys/HELD: marks that it is unknown which keys have been issued elsewhere
 * - /ctl/epoch: the first index of the current epoch; absent in the first epoch
 * - /ctl/err: why the last operation was rejected
 *
 * Writes to slots and quotas are validated, and only key requests can write below /ctl/keys. As in the
 * original doozerd, clients may write the other files, of which only /ctl/epoch, /ctl/roster,
 * `awaits-seeds` and `backup-keep` affect behaviour.
 */

export const controlDirectory: Path = path('/ctl');
export const clusterNameFile: Path = path('/ctl/name');
export const nodesDirectory: Path = path('/ctl/node');
export const replicasDirectory: Path = path('/ctl/replicas');
export const slotsDirectory: Path = path('/ctl/cal');
export const rosterFile: Path = path('/ctl/roster');
export const nameServiceDirectory: Path = path('/ctl/ns');
export const bootDirectory: Path = path('/ctl/boot');
const dataHoldersRoot: Path = path('/ctl/kept');
/** Leases granted before the current epoch are not renewed. */
export const epochFile: Path = path('/ctl/epoch');
/** Describes the etcd snapshot from which the cluster was bootstrapped. */
export const etcdSourceFile: Path = path('/ctl/etcd-source');
export const etcdDigestFile: Path = path('/ctl/etcd-digest');
/** The addresses of the initial members of a cluster of `doozer-etcd`, one per line. */
export const etcdSeedsFile: Path = path('/ctl/etcd-seeds');
/** Exists while the cluster mirrors a running etcd. */
export const etcdMirrorFile: Path = path('/ctl/etcd-mirror');
export const errorFile: Path = path('/ctl/err');
/** Only operators can read /ctl/access and /ctl/seen. */
export const accessDirectory: Path = path('/ctl/access');
export const seenDirectory: Path = path('/ctl/seen');
export const quotasDirectory: Path = path('/ctl/quota');
/** Only operators can read this directory, and only etcd's Auth service can write to it. */
export const etcdAuthDirectory: Path = path('/ctl/etcd-auth');
/** Only requests for unique keys can write to this directory. */
export const keysDirectory: Path = path('/ctl/keys');
/** This name cannot collide with a key space, because key space names are lower case. */
export const keysOnHoldFile: Path = path('/ctl/keys/HELD');

export const isInKeys = (file: Path): boolean =>
  file === keysDirectory || isBelow(file, keysDirectory);
/** `space` must be a single path segment. */
export const keySpaceFile = (space: string): Path => joinPath(keysDirectory, space);

/** The file in /ctl/node/ID with which the first voter of an epoch waits for the other seeds. */
export const awaitsSeedsName = 'awaits-seeds';

/** The file in /ctl/node/ID with the `--backup-keep` of a member that has a backup. */
export const backupKeepName = 'backup-keep';

/** Returns true for a file directly in /ctl/cal. */
export const isSlot = (file: Path): boolean => parentPath(file) === slotsDirectory;
/** Returns true for /ctl/cal and its descendants, where writes are validated. */
export const isInSlots = (file: Path): boolean =>
  file === slotsDirectory || isBelow(file, slotsDirectory);
/** `name` must be a single path segment, such as `0`. */
export const slotPath = (name: string): Path => path(`${slotsDirectory}/${name}`);
export const slotName = (slot: Path): string => baseName(slot);

export const replicaFile = (id: NodeId): Path => joinPath(replicasDirectory, id);
export const nodeDirectoryPath = (id: NodeId): Path => joinPath(nodesDirectory, id);
/** `name` must be a single path segment, such as `addr`. */
export const nodeFile = (id: NodeId, name: string): Path => path(`${nodesDirectory}/${id}/${name}`);
/** Returns the directory where the members of `cluster` announce their addresses. */
export const nameServiceClusterPath = (cluster: string): Path =>
  path(`${nameServiceDirectory}/${cluster}`);
export const nameServiceFile = (cluster: string, id: NodeId): Path =>
  path(`${nameServiceDirectory}/${cluster}/${id}`);
export const bootFile = (cluster: string): Path => path(`${bootDirectory}/${cluster}`);
/**
 * Returns the directory that lists the nodes, running or not, that have `cluster`'s data on disk.
 * The original doozerd has no such directory.
 */
export const dataHoldersDirectory = (cluster: string): Path =>
  path(`${dataHoldersRoot}/${cluster}`);
export const dataHolderFile = (cluster: string, id: string): Path =>
  path(`${dataHoldersRoot}/${cluster}/${id}`);
