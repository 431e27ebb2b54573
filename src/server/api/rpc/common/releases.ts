import { previousReleaseVersion } from '../../../../core/tree/index.ts';
import { nativeProtocol } from '../../../../protocol/native/index.ts';

/** Returns true if a node with this native protocol version supports `behaviourVersion`. */
export const supportsBehaviourVersion = (
  protocolVersion: number,
  behaviourVersion: number,
): boolean =>
  behaviourVersion <= previousReleaseVersion || protocolVersion >= nativeProtocol.newest;
