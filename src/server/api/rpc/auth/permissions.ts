import type { ClusterError } from '../../../../base/index.ts';
import type { SecretHash } from '../../../../protocol/index.ts';
import type { ClientNode, NodeHandle } from '../../../node/index.ts';
import type { OldSecretUsers } from './old-secret-users.ts';
import type { Scope } from './scope.ts';

/**
 * The permissions granted by one secret, or to anonymous clients. All connections with that secret
 * share the object.
 */
export type ClientPermissions = {
  /** The client name recorded in commands and leases. */
  readonly name: string;
  /** The unrestricted node for operators, otherwise `null`. */
  readonly operatorNode: NodeHandle | null;
  /** The node, filtered by these permissions. */
  readonly node: ClientNode;
  /** Returns the paths that are currently accessible, or `null` if access is unrestricted. */
  readonly scope: () => Scope | null;
  /**
   * Returns the error that all requests currently fail with, or `null` if the permissions are
   * valid.
   */
  readonly getAccessError: () => ClusterError | null;
  /**
   * Records that a client is connected from `address`, which defaults to the last one. Absent if
   * this is not tracked.
   */
  readonly recordSeen?: (address?: string) => void;
  /** Present only for an old secret during a rotation. Tracks the clients that still use it. */
  readonly oldSecretUsers?: OldSecretUsers;
  /** The stored hash of the secret, if it belongs to an account. */
  readonly secretHash?: SecretHash | null;
  /** True if the permissions cannot change while this node runs. */
  readonly isImmutable: boolean;
};
