import {
  authorsVersion,
  changePurposesVersion,
  changeTagsVersion,
  deadlinesVersion,
  expiringCountVersion,
  leaseReserveVersion,
} from '../../../../core/tree/index.ts';

/**
 * Returns true if a node with this native protocol version supports `behaviourVersion`. Native
 * protocol 7 was released with behaviour version 3, 11 with 4, 12 with 5, 13 with 6, 14 with 7, and
 * 15 with 8.
 */
export function supportsBehaviourVersion(
  protocolVersion: number,
  behaviourVersion: number,
): boolean {
  if (behaviourVersion >= changePurposesVersion) return protocolVersion >= 15;
  if (behaviourVersion >= expiringCountVersion) return protocolVersion >= 14;
  if (behaviourVersion >= changeTagsVersion) return protocolVersion >= 13;
  if (behaviourVersion >= leaseReserveVersion) return protocolVersion >= 12;
  if (behaviourVersion >= deadlinesVersion) return protocolVersion >= 11;
  return behaviourVersion < authorsVersion || protocolVersion >= 7;
}
