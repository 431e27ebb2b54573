import type { TreeState, View } from '../../core/tree/index.ts';
import type { NodeHandle } from './node.ts';

/** What a client may ask of a node: the node itself, or as much of it as the client may see and change. */
export type ClientNode = Pick<
  NodeHandle,
  | 'id'
  | 'propose'
  | 'read'
  | 'keepAlive'
  | 'ageMs'
  | 'viewAt'
  | 'pin'
  | 'oldestRevision'
  | 'whenRevision'
  | 'pastEvent'
  | 'watch'
  | 'serves'
  | 'onDiverged'
  | 'onMembers'
  | 'status'
> & { readonly view: () => View & Pick<TreeState, 'limits'> };
