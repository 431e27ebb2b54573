import { ClusterError } from '../../base/index.ts';
import { newestVersion } from './types.ts';

/**
 * Reports intact data that only a later release can read. Callers must not treat it as damage,
 * which they would skip or delete.
 */
export class LaterReleaseError extends ClusterError {}

export const describeLaterVersion = (behaviourVersion: number): string =>
  `behaviour version ${behaviourVersion}, but this release supports at most ${newestVersion}`;
