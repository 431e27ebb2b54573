import { type NodeId, parseNodeId } from '../../base/index.ts';
import { childOf, isBelow, nameOf, type Path, parentOf, path } from './path.ts';

/*
 * The layout of /ctl:
 *
 * - /ctl/name: the cluster's name, written at bootstrap
 * - /ctl/node/ID/NAME: information that node ID publishes, deleted when it is removed
 * - /ctl/cal/SLOT: a voter slot, created by operators and filled by the cluster
 * - /ctl/ns/CLUSTER/ID: an address of CLUSTER (name service)
 * - /ctl/boot/CLUSTER: the node that bootstraps CLUSTER (name service)
 * - /ctl/kept/CLUSTER/ID: a node whose data directory holds CLUSTER (name service)
 * - /ctl/access/NAME: the permissions and secret hash of client NAME
 * - /ctl/seen/NAME: when and from where that client was last seen
 * - /ctl/keys/SPACE: the keys issued in SPACE
 * - /ctl/keys/HELD: marks that it is unknown which keys have been issued elsewhere
 * - /ctl/epoch: the first index of the current epoch; absent in the first epoch
 * - /ctl/err: why the last operation was rejected
 *
 * Writes to slots are validated, and only key requests can write below /ctl/keys. As in the
 * original doozerd, clients may write the other files, of which only /ctl/epoch affects behaviour.
 */

export const controlFolder: Path = path('/ctl');
export const clusterNameFile: Path = path('/ctl/name');
export const nodesFolder: Path = path('/ctl/node');
export const slotsFolder: Path = path('/ctl/cal');
export const nameServiceFolder: Path = path('/ctl/ns');
export const bootFolder: Path = path('/ctl/boot');
const keptFolder: Path = path('/ctl/kept');
/** Leases granted before the current epoch are not renewed. */
export const epochFile: Path = path('/ctl/epoch');
export const errorFile: Path = path('/ctl/err');
/** Only operators can read this directory and the next. */
export const accessFolder: Path = path('/ctl/access');
export const seenFolder: Path = path('/ctl/seen');
/** Only key requests can write here. */
export const keysFolder: Path = path('/ctl/keys');
/** Cannot collide with a key space, because their names are lower case. */
export const heldKeysFile: Path = path('/ctl/keys/HELD');

export const isInKeys = (file: Path): boolean => file === keysFolder || isBelow(file, keysFolder);
/** `space` must be a single path segment. */
export const keySpaceFile = (space: string): Path => childOf(keysFolder, space);

/** The files that a node publishes in /ctl/node/ID. */
export const nodeFileNames = [
  'addr',
  'applied',
  'hostname',
  'quota',
  'state',
  'version',
  'writable',
] as const;

/** Returns true for a file directly in /ctl/cal. */
export const isSlot = (file: Path): boolean => parentOf(file) === slotsFolder;
/** Returns true for /ctl/cal and its descendants, where writes are validated. */
export const isInSlots = (file: Path): boolean =>
  file === slotsFolder || isBelow(file, slotsFolder);
/** `name` must be a single path segment, such as `0`. */
export const slotPath = (name: string): Path => path(`${slotsFolder}/${name}`);
export const slotName = (slot: Path): string => nameOf(slot);

export const nodeFolder = (id: NodeId): Path => childOf(nodesFolder, id);
/** `name` must be a single path segment, such as `addr`. */
export const nodeFile = (id: NodeId, name: string): Path => path(`${nodesFolder}/${id}/${name}`);
/** Returns the ID in /ctl/node/ID, or `null` for any other path. */
export const nodeOfFolder = (folder: Path): NodeId | null =>
  parentOf(folder) === nodesFolder ? parseNodeId(nameOf(folder)) : null;

/** Returns the directory where the members of `cluster` announce their addresses. */
export const nameServiceFolderOf = (cluster: string): Path =>
  path(`${nameServiceFolder}/${cluster}`);
export const nameServiceFile = (cluster: string, id: NodeId): Path =>
  path(`${nameServiceFolder}/${cluster}/${id}`);
export const bootFile = (cluster: string): Path => path(`${bootFolder}/${cluster}`);
/**
 * Returns the directory that lists the nodes, running or not, that have `cluster`'s data on disk.
 * The original doozerd has no such directory.
 */
export const keptFolderOf = (cluster: string): Path => path(`${keptFolder}/${cluster}`);
export const keptFile = (cluster: string, id: string): Path =>
  path(`${keptFolder}/${cluster}/${id}`);
