import { type NodeId, parseNodeId } from '../base/index.ts';
import { childOf, isBelow, nameOf, type Path, parentOf, path } from './path.ts';

/*
 * The map of /ctl:
 *
 *   /ctl/name              the cluster's name             written when it is founded
 *   /ctl/node/ID/NAME      what node ID says of itself    written by the node, gone with the member
 *   /ctl/cal/SLOT          a wanted voter                 made by operators, filled by the cluster
 *   /ctl/ns/CLUSTER/ID     an address of CLUSTER          the name service
 *   /ctl/boot/CLUSTER      who founds CLUSTER             the name service
 *   /ctl/kept/CLUSTER/ID   whose folder holds CLUSTER     the name service
 *   /ctl/access/NAME       what the client called NAME may do, and the hash of its secret
 *   /ctl/seen/NAME         when and from where it was seen last
 *   /ctl/keys/SPACE        which keys of SPACE were given
 *   /ctl/keys/HELD         since it was written, nobody knows which keys others were given
 *   /ctl/epoch             the index with which this epoch of the cluster begins; in the first there is none
 *   /ctl/err               why the last operation was refused
 *
 * Slots are checked when they are written, and below /ctl/keys only requests for keys write. Everything else may be written
 * by clients as in doozerd, and but for /ctl/epoch steers nothing.
 */

export const controlFolder: Path = path('/ctl');
export const clusterNameFile: Path = path('/ctl/name');
export const nodesFolder: Path = path('/ctl/node');
export const slotsFolder: Path = path('/ctl/cal');
export const nameServiceFolder: Path = path('/ctl/ns');
export const bootFolder: Path = path('/ctl/boot');
const keptFolder: Path = path('/ctl/kept');
/** Leases granted before it are not renewed. */
export const epochFile: Path = path('/ctl/epoch');
export const errorFile: Path = path('/ctl/err');
/** Only operators see these two. */
export const accessFolder: Path = path('/ctl/access');
export const seenFolder: Path = path('/ctl/seen');
/** Only requests for keys write there. */
export const keysFolder: Path = path('/ctl/keys');
/** No space has this name: theirs are in lower case. */
export const heldKeysFile: Path = path('/ctl/keys/HELD');

export const isInKeys = (file: Path): boolean => file === keysFolder || isBelow(file, keysFolder);
/** `space` is one name. */
export const keySpaceFile = (space: string): Path => childOf(keysFolder, space);

/** The files that a node keeps below its own folder. */
export const nodeFileNames = [
  'addr',
  'applied',
  'hostname',
  'quota',
  'state',
  'version',
  'writable',
] as const;

/** A file directly in /ctl/cal. */
export const isSlot = (file: Path): boolean => parentOf(file) === slotsFolder;
/** /ctl/cal or anything below it: what a write to it holds is checked. */
export const isInSlots = (file: Path): boolean =>
  file === slotsFolder || isBelow(file, slotsFolder);
/** `name` is one name, such as `0`. */
export const slotPath = (name: string): Path => path(`${slotsFolder}/${name}`);
export const slotName = (slot: Path): string => nameOf(slot);

export const nodeFolder = (id: NodeId): Path => childOf(nodesFolder, id);
/** `name` is one name, such as `addr`. */
export const nodeFile = (id: NodeId, name: string): Path => path(`${nodesFolder}/${id}/${name}`);
/** The node whose folder is `folder`, or `null` when it is no node's. */
export const nodeOfFolder = (folder: Path): NodeId | null =>
  parentOf(folder) === nodesFolder ? parseNodeId(nameOf(folder)) : null;

/** Where the members of `cluster` announce their addresses. */
export const nameServiceFolderOf = (cluster: string): Path =>
  path(`${nameServiceFolder}/${cluster}`);
export const nameServiceFile = (cluster: string, id: NodeId): Path =>
  path(`${nameServiceFolder}/${cluster}/${id}`);
export const bootFile = (cluster: string): Path => path(`${bootFolder}/${cluster}`);
/** Nodes of `cluster` whose folders hold its data, running or not. Not in doozerd. */
export const keptFolderOf = (cluster: string): Path => path(`${keptFolder}/${cluster}`);
export const keptFile = (cluster: string, id: string): Path =>
  path(`${keptFolder}/${cluster}/${id}`);
