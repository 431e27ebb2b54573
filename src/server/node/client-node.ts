import type { TreeState, View } from '../../core/tree/index.ts';
import type { NodeHandle } from './node.ts';

/**
 * The operations that a client can call on a node. Implemented by the node itself, or by a wrapper
 * that enforces the client's permissions.
 */
export type ClientNode = Pick<
  NodeHandle,
  | 'id'
  | 'values'
  | 'propose'
  | 'read'
  | 'keepAlive'
  | 'stateAgeMs'
  | 'estimateExpiryTime'
  | 'checkLocalRead'
  | 'waitForLocalRead'
  | 'viewAt'
  | 'pin'
  | 'oldestRevision'
  | 'waitForRevision'
  | 'findPastEvent'
  | 'entryEndAt'
  | 'scanPastChanges'
  | 'watch'
  | 'isServing'
  | 'onDiverged'
  | 'onMembershipChange'
  | 'status'
> & { readonly view: () => View & Pick<TreeState, 'limits'> };
