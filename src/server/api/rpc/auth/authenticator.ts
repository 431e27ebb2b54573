import {
  AuthThrottle,
  ClusterError,
  type InternalErrors,
  limits,
  must,
  noBytes,
  utf8,
} from '../../../../base/index.ts';
import { compileGlob } from '../../../../core/paths/index.ts';
import type { Author, Command } from '../../../../core/tree/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import { isAccessName, operatorName } from '../../../../protocol/index.ts';
import type { OldSecret } from '../../../../protocol/native/index.ts';
import type { Cancel, NodeHandle } from '../../../node/index.ts';
import { AuthorizedNode } from './authorized-node.ts';
import { ClientAccounts, type ClientAccountsDeps } from './client-accounts.ts';
import { OldSecretUsers } from './old-secret-users.ts';
import type { ClientPermissions } from './permissions.ts';
import { emptyScope, permissionDenied, Scope } from './scope.ts';

/**
 * The secrets that a node is configured with. An empty secret counts as unset. The daemon refuses
 * to start with only a read-only secret.
 */
export type Secrets = {
  readonly rw: string;
  readonly ro: string;
  /**
   * The previous secrets during a rotation. They stay valid until the nodes are restarted without
   * them.
   */
  readonly oldRw?: string;
  readonly oldRo?: string;
};

/** The result of authenticating a secret. */
export type AuthResult =
  | { readonly kind: 'accepted'; readonly permissions: ClientPermissions }
  /**
   * Delay the response by `delayMs`, and handle no other request from the connection until then.
   */
  | { readonly kind: 'rejected'; readonly delayMs: number }
  /**
   * Too many responses to this address are already delayed. The secret was not checked; close the
   * connection.
   */
  | { readonly kind: 'throttled' }
  /** This node cannot verify the secret, but another node may be able to. */
  | { readonly kind: 'unverifiable'; readonly error: ClusterError };

/** The result of logging in with a user name and a secret. */
type LoginResult =
  | { readonly kind: 'accepted'; readonly token: string }
  | Exclude<AuthResult, { kind: 'accepted' }>;

export type AuthenticatorDeps = ClientAccountsDeps & {
  readonly secrets: Secrets;
  readonly clock: Clock;
  readonly logger: Logger;
};

/** A previous secret that is still accepted during a rotation. */
type PreviousSecret = {
  readonly secretKind: OldSecret['secret'];
  readonly bytes: Uint8Array;
  readonly permissions: ClientPermissions;
  readonly users: OldSecretUsers;
};

/**
 * Called when permissions change, with the reason if they were revoked entirely and otherwise with
 * `null`.
 */
type PermissionsListener = (error: ClusterError | null) => void;

/**
 * The listeners that share one set of permissions, and the state of those permissions at the last
 * poll.
 */
type ListenerGroup = {
  scopeAtLastPoll: Scope | null;
  wasRefusedAtLastPoll: boolean;
  readonly listeners: Set<PermissionsListener>;
};

/**
 * Authenticates clients and maps their secrets to permissions. The node's own secrets never leave
 * this class.
 */
export class Authenticator {
  readonly #readWriteSecret: Uint8Array;
  readonly #readOnlySecret: Uint8Array;
  readonly #secrets: Secrets;
  readonly #sha256: AuthenticatorDeps['sha256'];
  readonly #clock: Clock;
  readonly #errors: InternalErrors;
  readonly #throttle = new AuthThrottle();
  readonly #accounts: ClientAccounts;
  readonly #operatorPermissions: ClientPermissions;
  readonly #readOnlyPermissions: ClientPermissions;
  readonly #previousSecrets: readonly PreviousSecret[];
  /** The permissions of a client that presents no secret. */
  readonly anonymousPermissions: ClientPermissions;
  readonly #listenerGroups = new Map<ClientPermissions, ListenerGroup>();
  #pollTimer: Timer | null = null;

  constructor(deps: AuthenticatorDeps) {
    const { secrets, node, clock } = deps;
    this.#readWriteSecret = utf8(secrets.rw);
    this.#readOnlySecret = utf8(secrets.ro);
    this.#secrets = secrets;
    this.#sha256 = deps.sha256;
    this.#clock = clock;
    this.#errors = deps.errors;
    this.#accounts = new ClientAccounts(deps);
    const all = new Scope([must(compileGlob('/**'), '/** is a valid glob')], [], null);
    this.#operatorPermissions = createPermissions(node, operatorName, null, never);
    this.#readOnlyPermissions = createPermissions(node, '', all, never);
    const { rw, ro, oldRw = '', oldRo = '' } = secrets;
    const old = (
      secretKind: OldSecret['secret'],
      text: string,
      permissions: ClientPermissions,
    ): PreviousSecret => {
      const users = new OldSecretUsers(clock);
      return {
        secretKind,
        bytes: utf8(text),
        permissions: { ...permissions, oldSecretUsers: users },
        users,
      };
    };
    this.#previousSecrets = [
      ...(oldRw === '' || oldRw === rw ? [] : [old('rw', oldRw, this.#operatorPermissions)]),
      ...(oldRo === '' || oldRo === ro ? [] : [old('ro', oldRo, this.#readOnlyPermissions)]),
    ];
    // Anonymous permissions depend on which secrets are set, and are revoked once the first client
    // account exists.
    const reads = constantTimeEqual(this.#readOnlySecret, noBytes) ? all : emptyScope;
    const scope = constantTimeEqual(this.#readWriteSecret, noBytes) ? null : reads;
    let isLogged = this.#readWriteSecret.length > 0;
    this.anonymousPermissions = createPermissions(node, '', scope, () => {
      const isRevoked = this.#accounts.hasAccounts;
      if (isRevoked && !isLogged) {
        isLogged = true;
        deps.logger.error({}, noOperatorMessage);
      }
      return isRevoked;
    });
  }

  /**
   * Authenticates a secret presented by a client at `address`. An empty secret does not count as a
   * guess and is never throttled. Nothing is throttled if no secret is configured.
   *
   * @param program The name that the client reports for itself.
   */
  authenticate(given: Uint8Array, address: string, program = ''): AuthResult {
    if (given.length === 0) {
      const { anonymousPermissions: permissions } = this;
      const reads =
        permissions.getAccessError() === null && permissions.scope()?.canReadAny !== false;
      return reads ? { kind: 'accepted', permissions } : { kind: 'rejected', delayMs: 0 };
    }
    return this.#authenticateWithThrottle(address, program, () => this.#findPermissions(given));
  }

  /** Returns a token for an account and its secret, or for `root` and the read-write secret. */
  login(user: string, secret: string, address: string, program: string): LoginResult {
    let token = '';
    const result = this.#authenticateWithThrottle(address, program, () => {
      const sha256 = this.#sha256;
      if (secret === '' || sha256 === undefined) return null;
      const found = this.#findPermissions(utf8(secret));
      if (found === null || found instanceof ClusterError) return found;
      const hash = found.secretHash?.sha256;
      if (hash !== undefined && user === found.name) {
        token = signToken(sha256, this.#secrets.rw, user, hash);
      } else if (found.operatorNode !== null && user === rootUser) {
        token = signToken(sha256, secret, user, '');
      } else return null;
      return found;
    });
    return result.kind === 'accepted' ? { kind: 'accepted', token } : result;
  }

  /**
   * Authenticates a token from `login`. A wrong token is throttled like a wrong secret, because a
   * token can be computed from a guessed secret.
   */
  authenticateToken(token: string, address: string, program: string): AuthResult {
    return this.#authenticateWithThrottle(address, program, () => {
      const sha256 = this.#sha256;
      const user = parseTokenUser(token);
      if (user === null || sha256 === undefined) return null;
      const { rw, oldRw = '' } = this.#secrets;
      const isSigned = (secret: string, hash: string): boolean =>
        constantTimeEqual(utf8(signToken(sha256, secret, user, hash)), utf8(token));
      if (user === rootUser) {
        if (rw !== '' && isSigned(rw, '')) return this.#operatorPermissions;
        const old = this.#previousSecrets.find(({ secretKind }) => secretKind === 'rw');
        if (old !== undefined && isSigned(oldRw, '')) return old.permissions;
      }
      return this.#accounts.findByHash(
        user,
        ({ sha256: hash }) => isSigned(rw, hash) || (oldRw !== '' && isSigned(oldRw, hash)),
      );
    });
  }

  /** Returns the permissions of the account that a verified client certificate names, if any. */
  authenticateCertificate(commonName: string): ClientPermissions | null {
    return this.#accounts.findByCommonName(commonName);
  }

  /** Looks up a credential, subject to the throttle on wrong ones. */
  #authenticateWithThrottle(
    address: string,
    program: string,
    find: () => ClientPermissions | ClusterError | null,
  ): AuthResult {
    const now = this.#clock.now();
    const { requiresSecret } = this;
    if (requiresSecret && !this.#throttle.mayTry(address, now)) return { kind: 'throttled' };
    const permissions = find();
    if (permissions instanceof ClusterError) return { kind: 'unverifiable', error: permissions };
    if (permissions !== null) {
      permissions.oldSecretUsers?.recordUse(address, program);
      return { kind: 'accepted', permissions };
    }
    return {
      kind: 'rejected',
      delayMs: requiresSecret ? this.#throttle.recordFailure(address, now) : 0,
    };
  }

  /**
   * Authorises a command that a replica relays. Returns the error, or `null` if the command is
   * allowed. A `null` author is the replica itself.
   */
  checkRelayedCommand(author: Author | null, command: Command): ClusterError | null {
    if (!isClientCommand(command)) {
      return new ClusterError(
        'ERR_BAD_ARGUMENT',
        `A replica cannot relay a ${command.kind} command`,
      );
    }
    if (author === null || author.name === operatorName) return null;
    const { anonymousPermissions } = this;
    if (author.name !== '') return this.#accounts.getScope(author.name).checkCommand(command);
    return (
      anonymousPermissions.getAccessError() ??
      anonymousPermissions.scope()?.checkCommand(command) ??
      null
    );
  }

  /** True if any secret is configured, so that anonymous clients have restricted access. */
  get requiresSecret(): boolean {
    return (
      this.#readWriteSecret.length > 0 ||
      this.#readOnlySecret.length > 0 ||
      this.#accounts.hasAccounts
    );
  }

  /**
   * Calls the listener when these permissions change, passing the reason if they were revoked.
   * Changes are detected by polling. Until the next poll, open requests continue, but are already
   * restricted to the new permissions.
   */
  watchPermissions(
    permissions: ClientPermissions,
    address: string,
    listener: PermissionsListener,
    program = '',
  ): Cancel {
    if (permissions.oldSecretUsers)
      return permissions.oldSecretUsers.trackConnection(address, program);
    if (permissions.isImmutable) return () => {};
    permissions.recordSeen?.(address);
    let group = this.#listenerGroups.get(permissions);
    if (group === undefined) {
      group = {
        scopeAtLastPoll: permissions.scope(),
        wasRefusedAtLastPoll: permissions.getAccessError() !== null,
        listeners: new Set(),
      };
      this.#listenerGroups.set(permissions, group);
    }
    const { listeners } = group;
    listeners.add(listener);
    this.#pollTimer ??= this.#clock.after(limits.accessCheckMs, this.#pollPermissions);
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) this.#listenerGroups.delete(permissions);
      if (this.#listenerGroups.size > 0) return;
      this.#pollTimer?.cancel();
      this.#pollTimer = null;
    };
  }

  /** The previous secrets that are still accepted, and the clients that use them. */
  get oldSecrets(): readonly OldSecret[] {
    return this.#previousSecrets.map(({ secretKind, users }) => ({
      secret: secretKind,
      users: users.all(),
    }));
  }

  readonly #pollPermissions = (): void => {
    this.#pollTimer = this.#clock.after(limits.accessCheckMs, this.#pollPermissions);
    for (const [rights, group] of [...this.#listenerGroups]) {
      const [error, scope] = [rights.getAccessError(), rights.scope()];
      const isRefused = error !== null;
      if (isRefused === group.wasRefusedAtLastPoll && scope === group.scopeAtLastPoll) {
        if (!isRefused) rights.recordSeen?.();
        continue;
      }
      group.wasRefusedAtLastPoll = isRefused;
      group.scopeAtLastPoll = scope;
      for (const listener of [...group.listeners]) {
        this.#errors.runCatching(
          'connection',
          'permissions changed',
          () => listener(error),
          () => {},
        );
      }
    }
  };

  /**
   * Returns the permissions for a secret. The read-write secret takes precedence over the read-only
   * secret, as in the original doozerd.
   */
  #findPermissions(given: Uint8Array): ClientPermissions | ClusterError | null {
    // Always run every comparison, so that timing does not reveal which secret matched.
    const writes = constantTimeEqual(this.#readWriteSecret, given);
    const reads = constantTimeEqual(this.#readOnlySecret, given);
    const [old] = this.#previousSecrets.filter(({ bytes }) => constantTimeEqual(bytes, given));
    if (writes) return this.#operatorPermissions;
    if (reads) return this.#readOnlyPermissions;
    return old?.permissions ?? this.#accounts.findPermissions(given);
  }
}

const clientCommandKinds: ReadonlySet<Command['kind']> = new Set([
  ...(['set', 'delete', 'create', 'count', 'nop', 'transaction'] as const),
  ...(['grant', 'enqueue', 'revoke', 'takeKeys', 'deleteTree', 'etcd'] as const),
]);

/**
 * Returns true for the commands that clients may send. All other commands are internal to the
 * cluster.
 */
const isClientCommand = ({ kind }: Command): boolean => clientCommandKinds.has(kind);

const noOperatorMessage =
  'client accounts exist, but this node was started without DOOZERD_SECRET, so no operator can administer it';

const never = (): boolean => false;

/** @param scope Pass `null` for unrestricted access. */
function createPermissions(
  node: NodeHandle,
  name: string,
  scope: Scope | null,
  isRevoked: () => boolean,
): ClientPermissions {
  const getAccessError = () => (isRevoked() ? permissionDenied('a secret') : null);
  if (scope === null) {
    return { name, operatorNode: node, node, scope: () => null, getAccessError, isImmutable: true };
  }
  const now = () => (isRevoked() ? emptyScope : scope);
  const seen = new AuthorizedNode(node, { scope: now, getAccessError });
  const isImmutable = isRevoked === never || scope === emptyScope;
  return { name, operatorNode: null, node: seen, scope: now, getAccessError, isImmutable };
}

/**
 * Compares `given` with `secret` in a time that depends only on the length of `given`; an early
 * exit would reveal how many bytes matched. This module cannot import Node's `timingSafeEqual`.
 */
function constantTimeEqual(secret: Uint8Array, given: Uint8Array): boolean {
  let differs = secret.length ^ given.length;
  for (let i = 0; i < given.length; i++) {
    differs |= (secret[i % Math.max(secret.length, 1)] ?? 0) ^ (given[i] ?? 0);
  }
  return differs === 0;
}

/** The user name that goes with the read-write secret in protocols that log in by name. */
const rootUser = 'root';

/**
 * Returns the token `USER.SIGNATURE`. It needs no stored state, so it is valid on every node, for
 * as long as the secrets that it is derived from.
 *
 * @param nodeSecret The read-write secret. Without it, anyone who can read a backup could derive
 * tokens from the stored hashes.
 * @param accountHash The stored hash of the account's secret, or an empty string for the operator.
 */
function signToken(
  sha256: (text: string) => string,
  nodeSecret: string,
  user: string,
  accountHash: string,
): string {
  const key = sha256(`doozer token ${nodeSecret}`);
  // The outer hash prevents length extension, as in HMAC.
  return `${user}.${sha256(`${key}${sha256(`${key} ${user} ${accountHash}`)}`)}`;
}

/** Returns the user that a token claims, without verifying it, or `null` if it is malformed. */
function parseTokenUser(token: string): string | null {
  const user = token.slice(0, Math.max(token.lastIndexOf('.'), 0));
  return isAccessName(user) ? user : null;
}
