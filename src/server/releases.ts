import { authorsVersion, deadlinesVersion } from '../tree/index.ts';

/**
 * Whether a node that speaks `protocolVersion` of the native protocol knows `behaviourVersion`. Native protocol 7 was
 * released with behaviour version 3, and 11 with 4.
 */
export function knowsRules(protocolVersion: number, behaviourVersion: number): boolean {
  if (behaviourVersion >= deadlinesVersion) return protocolVersion >= 11;
  return behaviourVersion < authorsVersion || protocolVersion >= 7;
}
