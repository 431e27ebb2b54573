import { type ClusterError, limits, must, utf8 } from '../../../../base/index.ts';
import {
  type EtcdAuth,
  findUserAccess,
  getEtcdAuth,
  parseUserAuthorName,
  toUserAuthorName,
} from '../../../../core/tree/index.ts';
import type { NodeHandle } from '../../../node/index.ts';
import { AuthorizedNode } from './authorized-node.ts';
import { Passwords, type PasswordsDeps, type PendingCheck } from './passwords.ts';
import {
  AuthDependentPermissions,
  type ClientPermissions,
  createDeniedPermissions,
  createPermissions,
} from './permissions.ts';
import { emptyScope } from './scope.ts';
import { constantTimeEqual, type Secrets, signToken } from './secrets.ts';
import { UserScope } from './user-scope.ts';

export type EtcdUsersDeps = PasswordsDeps & {
  readonly node: NodeHandle;
  readonly secrets: Secrets;
  /** How long a token may stay unused. By default it does not expire. */
  readonly etcdTokenTtlMs?: number | undefined;
  readonly ignoresUserCertificates?: boolean | undefined;
  readonly wallMs?: (() => number) | undefined;
};

/** A login with a password lasts as long as this text stays the same. */
const getLoginBasis = ({ tokenKey, users }: EtcdAuth, name: string): string =>
  `${tokenKey} ${users.get(name)?.passwordHash}`;

/** Identifies etcd's users by password, token or certificate, while authentication is enabled. */
export class EtcdUsers {
  readonly passwords: Passwords;
  readonly #deps: EtcdUsersDeps;
  readonly #anonymous: ClientPermissions;
  /** All connections with the same credential share one object. */
  readonly #permissionsByCredential = new Map<string, ClientPermissions>();
  /** Ordered from least to most recently used. */
  readonly #lastUseMsByToken = new Map<string, number>();

  constructor(deps: EtcdUsersDeps, anonymous: ClientPermissions) {
    this.passwords = new Passwords(deps);
    this.#deps = deps;
    this.#anonymous = anonymous;
    deps.node.onAuthChange(() => this.#permissionsByCredential.clear());
  }

  get #auth(): EtcdAuth {
    return getEtcdAuth(this.#deps.node.view());
  }

  get isEnabled(): boolean {
    return this.#auth.tokenKey !== null;
  }

  /** True if the common name of a certificate is taken as a user's name. */
  get acceptsCertificates(): boolean {
    return this.isEnabled && !this.#deps.ignoresUserCertificates;
  }

  has(name: string): boolean {
    return this.isEnabled && this.#auth.users.get(name) !== undefined;
  }

  findByCommonName(name: string): ClientPermissions | null {
    return this.acceptsCertificates && this.has(name)
      ? this.#getPermissions(name, 'certificate')
      : null;
  }

  findByPassword(
    name: string,
    password: string,
    address: string,
  ): ClientPermissions | ClusterError | PendingCheck | null {
    const hash = this.#auth.users.get(name)?.passwordHash;
    if (!this.isEnabled || !hash) return null;
    const result = this.passwords.check(password, hash, address);
    return result === true ? this.#getPermissions(name, 'password') : result || null;
  }

  /** Returns `user:NAME.ISSUED.SIGNATURE`, which every node can verify. */
  issueToken(name: string): string {
    return this.#sign(name, Math.round(this.#deps.wallMs?.() ?? 0), this.#deps.secrets.rw);
  }

  findByToken(token: string): ClientPermissions | null {
    const [, author = '', issued] = /^(.{1,255})\.(\d+)\.\w+$/.exec(token) ?? [];
    const name = parseUserAuthorName(author);
    if (!this.has(name)) return null;
    const { rw, oldRw } = this.#deps.secrets;
    const isSigned = [rw, oldRw || rw].some((secret) =>
      constantTimeEqual(utf8(this.#sign(name, Number(issued), secret)), utf8(token)),
    );
    return isSigned && this.#renewToken(token, Number(issued))
      ? this.#getPermissions(name, 'password')
      : null;
  }

  #sign(name: string, issuedMs: number, nodeSecret: string): string {
    const sha256 = must(this.#deps.sha256, 'tokens need a hash function');
    return signToken(
      sha256,
      nodeSecret,
      `${toUserAuthorName(name)}.${issuedMs}`,
      getLoginBasis(this.#auth, name),
    );
  }

  /** Returns false if the token has expired. As in etcd, each node counts only the uses that it sees. */
  #renewToken(token: string, issuedMs: number): boolean {
    const { etcdTokenTtlMs: ttlMs, wallMs } = this.#deps;
    if (ttlMs === undefined || wallMs === undefined) return true;
    const [uses, nowMs] = [this.#lastUseMsByToken, wallMs()];
    if (nowMs - (uses.get(token) ?? issuedMs) > ttlMs) return false;
    uses.delete(token);
    for (const [idlest, usedMs] of uses) {
      if (uses.size < limits.etcdTrackedTokensMax && nowMs - usedMs <= ttlMs) break;
      uses.delete(idlest);
    }
    uses.set(token, nowMs);
    return true;
  }

  #getPermissions(name: string, credential: 'password' | 'certificate'): ClientPermissions {
    const key = `${credential} ${name}`;
    const permissions =
      this.#permissionsByCredential.get(key) ??
      this.#createPermissions(
        name,
        credential === 'password' ? getLoginBasis(this.#auth, name) : null,
      );
    this.#permissionsByCredential.set(key, permissions);
    return permissions;
  }

  #createPermissions(name: string, loginBasis: string | null): ClientPermissions {
    const { node, secrets } = this.#deps;
    const author = toUserAuthorName(name);
    let scope = emptyScope;
    const root = {
      ...createPermissions(node, author, null),
      mayManageAccounts: secrets.rw !== '' && !secrets.isPeerOnly,
    };
    // Open watches hold this node, so it must follow the outer permissions.
    const filteredNode = new AuthorizedNode(node, {
      scope: () => permissions.scope() ?? scope,
      getAccessError: () => permissions.getAccessError(),
    });
    const limited = {
      name: author,
      getAccessError: () => null,
      operatorNode: null,
      node: filteredNode,
      scope: () => scope,
    };
    const permissions: ClientPermissions = new AuthDependentPermissions(node, (auth) => {
      // The streams of users outlast `auth disable` if that opens the cluster.
      if (this.#anonymous.scope() === null) return this.#anonymous;
      const isValid =
        auth.tokenKey !== null && (loginBasis === null || loginBasis === getLoginBasis(auth, name));
      const access = isValid ? findUserAccess(auth, name) : null;
      if (access === null) return createDeniedPermissions(node, author, 'a new login');
      if (scope.userAccess !== access) scope = new UserScope(access);
      return access.isRoot ? root : limited;
    });
    return permissions;
  }
}
