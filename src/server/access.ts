import {
  ClusterError,
  Guesses,
  type InternalErrors,
  limits,
  must,
  noBytes,
  utf8,
} from '../base/index.ts';
import type { Cancel, NodeHandle } from '../node/index.ts';
import { compileGlob } from '../paths/index.ts';
import type { Clock, Logger, Timer } from '../ports/index.ts';
import type { OldSecret } from '../protocol/client/index.ts';
import { operatorName } from '../protocol/index.ts';
import type { Author, Command } from '../tree/index.ts';
import { Names, type NamesParts } from './names.ts';
import { OldSecretUsers } from './old-secret-users.ts';
import type { Rights } from './rights.ts';
import { denied, nothing, Scope } from './scope.ts';
import { SeenNode } from './seen-node.ts';

/** An empty one is not set. A read-only secret alone is refused where the daemon starts. */
export type Secrets = {
  readonly rw: string;
  readonly ro: string;
  /** What these replace. They count as much, until the nodes are started without them. */
  readonly oldRw?: string;
  readonly oldRo?: string;
};

/** What comes of showing a secret. */
export type Verdict =
  | { readonly kind: 'right'; readonly rights: Rights }
  /** The answer has to wait so long, and nothing else of its connection may be taken meanwhile. */
  | { readonly kind: 'wrong'; readonly afterMs: number }
  /** Too many answers wait for its address: it was not looked at, and the connection is to be closed. */
  | { readonly kind: 'unheard' }
  /** This node cannot tell; another one may. */
  | { readonly kind: 'unknown'; readonly why: ClusterError };

export type AccessParts = NamesParts & {
  readonly secrets: Secrets;
  readonly clock: Clock;
  readonly logger: Logger;
};

/** A secret that another has replaced. */
type OldAccess = {
  readonly secret: OldSecret['secret'];
  readonly bytes: Uint8Array;
  readonly rights: Rights;
  readonly users: OldSecretUsers;
};

/** Hears that rights are others now; `null`: some are left. */
type Told = (why: ClusterError | null) => void;

/** Those with the same rights, and how these were when they were looked at last. */
type Followed = { scope: Scope | null; isRefused: boolean; readonly followers: Set<Told> };

/** Tells what a secret is worth. Holds the nodes' own as bytes; they never leave it. */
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
  /** Of who shows no secret. */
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
    const all = new Scope([must(compileGlob('/**'), 'the glob of all paths is one')], [], null);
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
    // What everybody may do depends on which secrets are set, and ends with the first name.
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
   * Judges a secret shown by a client from `address`. An empty one is no guess and never waits; nor does any where
   * there is nothing to guess. `program`: as it calls itself.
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

  /** Why this client of a replica may not do that; `null`: it may. `author`: none is the replica itself. */
  refusalTo(author: Author | null, command: Command): ClusterError | null {
    if (!isOfClients(command)) {
      return new ClusterError('ERR_BAD_ARGUMENT', `A replica does not hand on a ${command.kind}`);
    }
    if (author === null || author.name === operatorName) return null;
    const { anonymous } = this;
    if (author.name !== '') return this.#names.scopeOf(author.name).toDo(command);
    return anonymous.refusal() ?? anonymous.scope()?.toDo(command) ?? null;
  }

  /** Some secret is set: whoever has none sees less than everything. */
  get guarded(): boolean {
    return this.#rw.length > 0 || this.#ro.length > 0 || this.#names.any;
  }

  /**
   * Calls `told` when these rights become others: with the reason if nothing is done for them any more. Within
   * `limits.accessLookMs`: until then what was open may go on, as far as they reach now.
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

  /** What is accepted though another has replaced it, and who shows it. */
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

  /** The read-write secret counts before the read-only one, as in doozerd. */
  #rightsOf(given: Uint8Array): Rights | ClusterError | null {
    // All comparisons are always made, so that the time says nothing of which one held.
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

/** The rest is the members' own. */
const isOfClients = ({ kind }: Command): boolean => clientsDo.has(kind);

const nobodyOperates =
  'clients have secrets of their own, and this node was started without DOOZER_RWSECRET: nobody can operate it';

const never = (): boolean => false;

/** @param scope  `null`: everything. */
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
 * Whether `given` is `secret`, in a time that depends on the length of `given` alone. (A pure
 * loop: this room has no Node, and an early exit would tell how many bytes were right.)
 */
function fits(secret: Uint8Array, given: Uint8Array): boolean {
  let differs = secret.length ^ given.length;
  for (let i = 0; i < given.length; i++) {
    differs |= (secret[i % Math.max(secret.length, 1)] ?? 0) ^ (given[i] ?? 0);
  }
  return differs === 0;
}
