import { authorsVersion, deadlinesVersion } from '../../../../core/tree/index.ts';

/**
 * Returns true if a node with this native protocol version supports `behaviourVersion`. Native
 * protocol 7 was released with behaviour version 3, and 11 with 4.
 */
export function supportsBehaviourVersion(
  protocolVersion: number,
  behaviourVersion: number,
): boolean {
  if (behaviourVersion >= deadlinesVersion) return protocolVersion >= 11;
  return behaviourVersion < authorsVersion || protocolVersion >= 7;
}
