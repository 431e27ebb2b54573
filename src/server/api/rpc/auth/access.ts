import {
  ClusterError,
  Guesses,
  type InternalErrors,
  limits,
  must,
  noBytes,
  utf8,
} from '../../../../base/index.ts';
import { compileGlob } from '../../../../core/paths/index.ts';
import type { Author, Command } from '../../../../core/tree/index.ts';
import type { Clock, Logger, Timer } from '../../../../io/interfaces/index.ts';
import { operatorName } from '../../../../protocol/index.ts';
import type { OldSecret } from '../../../../protocol/native/index.ts';
import type { Cancel, NodeHandle } from '../../../node/index.ts';
import { Names, type NamesParts } from './names.ts';
import { OldSecretUsers } from './old-secret-users.ts';
import type { Rights } from './rights.ts';
import { denied, nothing, Scope } from './scope.ts';
import { SeenNode } from './seen-node.ts';

/** An empty secret counts as unset. The daemon refuses to start with only a read-only secret. */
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
export type Verdict =
  | { readonly kind: 'right'; readonly rights: Rights }
  /**
   * Delay the response by `afterMs`, and handle no other request from the connection until then.
   */
  | { readonly kind: 'wrong'; readonly afterMs: number }
  /**
   * Too many responses to this address are already delayed. The secret was not checked; close the
   * connection.
   */
  | { readonly kind: 'unheard' }
  /** This node cannot verify the secret, but another node may be able to. */
  | { readonly kind: 'unknown'; readonly why: ClusterError };

export type AccessParts = NamesParts & {
  readonly secrets: Secrets;
  readonly clock: Clock;
  readonly logger: Logger;
};

/** A previous secret that is still accepted during a rotation. */
type OldAccess = {
  readonly secret: OldSecret['secret'];
  readonly bytes: Uint8Array;
  readonly rights: Rights;
  readonly users: OldSecretUsers;
};

/**
 * Called when permissions change, with the reason if they were revoked entirely and otherwise with
 * `null`.
 */
type Told = (why: ClusterError | null) => void;

/**
 * The listeners that share one set of permissions, and the state of those permissions at the last
 * poll.
 */
type Followed = { scope: Scope | null; isRefused: boolean; readonly followers: Set<Told> };

/**
 * Authenticates clients and maps their secrets to permissions. The node's own secrets never leave
 * this class.
 */
export class Access {
  readonly #rw: Uint8Array;
  readonly #ro: Uint8Array;
  readonly #clock: Clock;
  readonly #errors: InternalErrors;
  readonly #guesses = new Guesses();
  readonly #names: Names;
  readonly #operator: Rights;
  readonly #reader: Rights;
  readonly #old: readonly OldAccess[];
  /** The permissions of a client that presents no secret. */
  readonly anonymous: Rights;
  readonly #followed = new Map<Rights, Followed>();
  #timer: Timer | null = null;

  constructor(parts: AccessParts) {
    const { secrets, node, clock } = parts;
    this.#rw = utf8(secrets.rw);
    this.#ro = utf8(secrets.ro);
    this.#clock = clock;
    this.#errors = parts.errors;
    this.#names = new Names(parts);
    const all = new Scope([must(compileGlob('/**'), '/** is a valid glob')], [], null);
    this.#operator = rightsWith(node, operatorName, null, never);
    this.#reader = rightsWith(node, '', all, never);
    const { rw, ro, oldRw = '', oldRo = '' } = secrets;
    const old = (secret: OldSecret['secret'], text: string, rights: Rights): OldAccess => {
      const users = new OldSecretUsers(clock);
      return { secret, bytes: utf8(text), rights: { ...rights, oldUsers: users }, users };
    };
    this.#old = [
      ...(oldRw === '' || oldRw === rw ? [] : [old('rw', oldRw, this.#operator)]),
      ...(oldRo === '' || oldRo === ro ? [] : [old('ro', oldRo, this.#reader)]),
    ];
    // Anonymous permissions depend on which secrets are set, and are revoked once the first client
    // account exists.
    const reads = fits(this.#ro, noBytes) ? all : nothing;
    const scope = fits(this.#rw, noBytes) ? null : reads;
    let isTold = this.#rw.length > 0;
    this.anonymous = rightsWith(node, '', scope, () => {
      const isOver = this.#names.any;
      if (isOver && !isTold) {
        isTold = true;
        parts.logger.error({}, nobodyOperates);
      }
      return isOver;
    });
  }

  /**
   * Authenticates a secret presented by a client at `address`. An empty secret does not count as a
   * guess and is never throttled. Nothing is throttled if no secret is configured.
   *
   * @param program The name that the client reports for itself.
   */
  judge(given: Uint8Array, address: string, program = ''): Verdict {
    if (given.length === 0) {
      const { anonymous: rights } = this;
      const reads = rights.refusal() === null && rights.scope()?.reads !== false;
      return reads ? { kind: 'right', rights } : { kind: 'wrong', afterMs: 0 };
    }
    const now = this.#clock.now();
    const { guarded } = this;
    if (guarded && !this.#guesses.mayTry(address, now)) return { kind: 'unheard' };
    const rights = this.#rightsOf(given);
    if (rights instanceof ClusterError) return { kind: 'unknown', why: rights };
    if (rights !== null) {
      rights.oldUsers?.shown(address, program);
      return { kind: 'right', rights };
    }
    return { kind: 'wrong', afterMs: guarded ? this.#guesses.failed(address, now) : 0 };
  }

  /**
   * Authorises a command that a replica relays. Returns the error, or `null` if the command is
   * allowed. A `null` author is the replica itself.
   */
  refusalTo(author: Author | null, command: Command): ClusterError | null {
    if (!isOfClients(command)) {
      return new ClusterError(
        'ERR_BAD_ARGUMENT',
        `A replica cannot relay a ${command.kind} command`,
      );
    }
    if (author === null || author.name === operatorName) return null;
    const { anonymous } = this;
    if (author.name !== '') return this.#names.scopeOf(author.name).toDo(command);
    return anonymous.refusal() ?? anonymous.scope()?.toDo(command) ?? null;
  }

  /** True if any secret is configured, so that anonymous clients have restricted access. */
  get guarded(): boolean {
    return this.#rw.length > 0 || this.#ro.length > 0 || this.#names.any;
  }

  /**
   * Calls the listener when these permissions change, passing the reason if they were revoked.
   * Changes are polled every `limits.accessLookMs`. Until the next poll, open requests continue
   * within the new scope.
   */
  follow(rights: Rights, address: string, told: Told, program = ''): Cancel {
    if (rights.oldUsers) return rights.oldUsers.connected(address, program);
    if (rights.isFixed) return () => {};
    rights.seen?.(address);
    let group = this.#followed.get(rights);
    if (group === undefined) {
      group = { scope: rights.scope(), isRefused: rights.refusal() !== null, followers: new Set() };
      this.#followed.set(rights, group);
    }
    const { followers } = group;
    followers.add(told);
    this.#timer ??= this.#clock.after(limits.accessLookMs, this.#look);
    return () => {
      followers.delete(told);
      if (followers.size === 0) this.#followed.delete(rights);
      if (this.#followed.size > 0) return;
      this.#timer?.cancel();
      this.#timer = null;
    };
  }

  /** The previous secrets that are still accepted, and the clients that use them. */
  get oldSecrets(): readonly OldSecret[] {
    return this.#old.map(({ secret, users }) => ({ secret, users: users.all() }));
  }

  readonly #look = (): void => {
    this.#timer = this.#clock.after(limits.accessLookMs, this.#look);
    for (const [rights, group] of [...this.#followed]) {
      const [why, scope] = [rights.refusal(), rights.scope()];
      const isRefused = why !== null;
      if (isRefused === group.isRefused && scope === group.scope) {
        if (!isRefused) rights.seen?.();
        continue;
      }
      group.isRefused = isRefused;
      group.scope = scope;
      for (const told of [...group.followers]) {
        this.#errors.guard(
          'connection',
          'permissions changed',
          () => told(why),
          () => {},
        );
      }
    }
  };

  /**
   * The read-write secret takes precedence over the read-only secret, as in the original doozerd.
   */
  #rightsOf(given: Uint8Array): Rights | ClusterError | null {
    // Always run every comparison, so that timing does not reveal which secret matched.
    const writes = fits(this.#rw, given);
    const reads = fits(this.#ro, given);
    const [old] = this.#old.filter(({ bytes }) => fits(bytes, given));
    if (writes) return this.#operator;
    if (reads) return this.#reader;
    return old?.rights ?? this.#names.rightsOf(given);
  }
}

const clientsDo: ReadonlySet<Command['kind']> = new Set([
  ...(['set', 'delete', 'create', 'count', 'nop', 'transaction'] as const),
  ...(['grant', 'revoke', 'takeKeys'] as const),
]);

/** All other commands are internal to the members. */
const isOfClients = ({ kind }: Command): boolean => clientsDo.has(kind);

const nobodyOperates =
  'client accounts exist, but this node was started without DOOZER_RWSECRET, so no operator can administer it';

const never = (): boolean => false;

/** @param scope Pass `null` for unrestricted access. */
function rightsWith(
  node: NodeHandle,
  name: string,
  scope: Scope | null,
  isOver: () => boolean,
): Rights {
  const refusal = () => (isOver() ? denied('a secret') : null);
  if (scope === null) {
    return { name, operator: node, node, scope: () => null, refusal, isFixed: true };
  }
  const now = () => (isOver() ? nothing : scope);
  const seen = new SeenNode(node, { scope: now, refusal });
  const isFixed = isOver === never || scope === nothing;
  return { name, operator: null, node: seen, scope: now, refusal, isFixed };
}

/**
 * Compares `given` with `secret` in a time that depends only on the length of `given`; an early
 * exit would reveal how many bytes matched. This module cannot import Node's `timingSafeEqual`.
 */
function fits(secret: Uint8Array, given: Uint8Array): boolean {
  let differs = secret.length ^ given.length;
  for (let i = 0; i < given.length; i++) {
    differs |= (secret[i % Math.max(secret.length, 1)] ?? 0) ^ (given[i] ?? 0);
  }
  return differs === 0;
}
