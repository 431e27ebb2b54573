import {
  authorsVersion,
  changeTagsVersion,
  deadlinesVersion,
  leaseReserveVersion,
} from '../../../../core/tree/index.ts';

/**
 * Returns true if a node with this native protocol version supports `behaviourVersion`. Native
 * protocol 7 was released with behaviour version 3, 11 with 4, 12 with 5, and 13 with 6.
 */
export function supportsBehaviourVersion(
  protocolVersion: number,
  behaviourVersion: number,
): boolean {
  if (behaviourVersion >= changeTagsVersion) return protocolVersion >= 13;
  if (behaviourVersion >= leaseReserveVersion) return protocolVersion >= 12;
  if (behaviourVersion >= deadlinesVersion) return protocolVersion >= 11;
  return behaviourVersion < authorsVersion || protocolVersion >= 7;
}
