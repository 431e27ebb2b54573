import type { ClusterError } from '../../../../base/index.ts';
import { type EtcdAuth, getEtcdAuth } from '../../../../core/tree/index.ts';
import type { SecretHash } from '../../../../protocol/index.ts';
import type { ClientNode, NodeHandle } from '../../../node/index.ts';
import type { AccountUsage } from '../account-limits/account-usage.ts';
import { AuthorizedNode, type CurrentPermissions } from './authorized-node.ts';
import type { OldSecretUsers } from './old-secret-users.ts';
import { emptyScope, permissionDenied, type Scope } from './scope.ts';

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
  /** Records that a client is connected from `address`. Absent if this is not tracked. */
  readonly recordSeen?: (address: string) => void;
  /** Present only for an old secret during a rotation. Tracks the clients that still use it. */
  readonly oldSecretUsers?: OldSecretUsers;
  /** The stored hash of the secret, if it belongs to an account. */
  readonly secretHash?: SecretHash | null;
  /** Present for an account. `scope` brings its limits up to date. */
  readonly account?: AccountUsage | undefined;
  /** Closes the account's connections if it has been removed. */
  readonly disconnectIfRemoved?: () => void;
  /** True if the permissions depend on a named client, whose changes the node does not report. */
  readonly needsPolling?: boolean;
  /** True for operators if the node has a read-write secret, which is needed to remove accounts later. */
  readonly mayManageAccounts?: boolean | undefined;
};

/** @param scope Pass `null` for unrestricted access. */
export function createPermissions(
  node: NodeHandle,
  name: string,
  scope: Scope | null,
  isRevoked: () => boolean = () => false,
): ClientPermissions {
  const getAccessError = () => (isRevoked() ? permissionDenied('a secret') : null);
  if (scope === null) return { name, operatorNode: node, node, scope: () => null, getAccessError };
  return createScopedPermissions(node, name, {
    scope: () => (isRevoked() ? emptyScope : scope),
    getAccessError,
  });
}

const createScopedPermissions = (
  node: NodeHandle,
  name: string,
  current: CurrentPermissions,
): ClientPermissions => ({
  name,
  operatorNode: null,
  node: new AuthorizedNode(node, current),
  ...current,
});

export const createDeniedPermissions = (
  node: NodeHandle,
  name: string,
  needed: string,
): ClientPermissions =>
  createScopedPermissions(node, name, {
    scope: () => emptyScope,
    getAccessError: () => permissionDenied(needed),
  });

/** Permissions that depend on etcd's users and roles. `select` runs again after each change of those. */
export class AuthDependentPermissions implements ClientPermissions {
  readonly needsPolling: boolean;
  readonly #node: NodeHandle;
  readonly #select: (auth: EtcdAuth) => ClientPermissions;
  #auth: EtcdAuth;
  #selected: ClientPermissions;

  constructor(
    node: NodeHandle,
    select: (auth: EtcdAuth) => ClientPermissions,
    needsPolling = false,
  ) {
    this.needsPolling = needsPolling;
    this.#node = node;
    this.#select = select;
    this.#auth = getEtcdAuth(node.view());
    this.#selected = select(this.#auth);
  }

  get #current(): ClientPermissions {
    const auth = getEtcdAuth(this.#node.view());
    if (auth !== this.#auth) {
      this.#selected = this.#select(auth);
      this.#auth = auth;
    }
    return this.#selected;
  }

  get name(): string {
    return this.#current.name;
  }

  get operatorNode(): NodeHandle | null {
    return this.#current.operatorNode;
  }

  get node(): ClientNode {
    return this.#current.node;
  }

  get mayManageAccounts(): boolean | undefined {
    return this.#current.mayManageAccounts;
  }

  readonly scope = (): Scope | null => this.#current.scope();
  readonly getAccessError = (): ClusterError | null => this.#current.getAccessError();
}
