import { ClusterError, decodeText, type InternalErrors, limits } from '../../../../base/index.ts';
import {
  accessFolder,
  childOf,
  compileGlob,
  type Path,
  seenFolder,
} from '../../../../core/paths/index.ts';
import { type Author, authorsVersion, type File, type View } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type AccessEntry,
  nameInSecret,
  parseAccess,
  type SecretHash,
} from '../../../../protocol/index.ts';
import type { ClientNode, NodeHandle } from '../../../node/index.ts';
import { noteSeen } from './last-seen.ts';
import type { Rights } from './rights.ts';
import { denied, nothing, Scope } from './scope.ts';
import { SeenNode } from './seen-node.ts';

export type NamesParts = {
  readonly node: NodeHandle;
  readonly clock: Pick<Clock, 'now'>;
  readonly errors: InternalErrors;
  /**
   * Returns the SHA-256 hash of a string in hexadecimal. If absent, client accounts are disabled.
   */
  readonly sha256?: ((text: string) => string) | undefined;
  /** Returns the Unix time in milliseconds. If absent, last-seen times are not recorded. */
  readonly wallMs?: (() => number) | undefined;
};

/**
 * The client accounts (named clients with their own secrets) stored in this node's tree. Accounts
 * are ignored before behaviour version `authorsVersion`, because older members do not support them
 * and leases have no owner.
 */
export class Names {
  readonly #parts: NamesParts;
  /** Caches the permissions of each secret that was presented and may still be valid. */
  readonly #shown = new Map<string, NamedRights>();
  #directories: View['directories'] | null = null;
  #hasFolder = false;
  /** The latest time at which this node is known to have had contact with a leader. */
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(parts: NamesParts) {
    this.#parts = parts;
  }

  /** True if at least one account exists. Anonymous clients then have no permissions. */
  get any(): boolean {
    const { behaviourVersion, directories } = this.#parts.node.view();
    // Cached because this runs on every anonymous request, and few writes create or remove a
    // directory.
    if (directories !== this.#directories) {
      this.#directories = directories;
      this.#hasFolder = directories.has(accessFolder);
    }
    return this.#hasFolder && behaviourVersion >= authorsVersion;
  }

  /**
   * True if this node has been without a leader for so long that it may have missed a revocation.
   */
  get isStale(): boolean {
    const { clock, node } = this.#parts;
    const nowMs = clock.now();
    const ageMs = node.ageMs();
    if (ageMs !== null) this.#heardMs = Math.max(this.#heardMs, nowMs - ageMs);
    return nowMs - this.#heardMs > limits.accessQuietMs;
  }

  /**
   * Returns the permissions for a secret, `null` if the secret is wrong, or an error if this node
   * is too stale to tell.
   */
  rightsOf(secret: Uint8Array): Rights | ClusterError | null {
    const { sha256, node } = this.#parts;
    const text = decodeText(secret);
    const name = text === null ? null : nameInSecret(text);
    if (text === null || name === null || sha256 === undefined) return null;
    if (this.isStale) return stale();
    const file = this.any ? node.view().files.get(fileOf(name)) : undefined;
    const hashes = file === undefined ? [] : (entryIn(name, file, this.#parts)?.secrets ?? []);
    const hash = hashes.find(({ salt, sha256: known }) => sha256(`${salt}${text}`) === known);
    return hash === undefined ? null : this.#rights(name, hash);
  }

  /** Returns the paths that the account may read and write, according to this node's tree. */
  scopeOf(name: string): Scope {
    const file = this.#parts.node.view().files.get(fileOf(name));
    const entry = file === undefined ? null : entryIn(name, file, this.#parts);
    return entry === null ? nothing : scopeIn(name, entry);
  }

  #rights(name: string, hash: SecretHash): Rights {
    const key = `${name} ${hash.sha256}`;
    const known = this.#shown.get(key);
    if (known !== undefined) return known;
    for (const [old, { isOver }] of this.#shown) if (isOver) this.#shown.delete(old);
    const rights = new NamedRights(name, hash, this.#parts, this);
    this.#shown.set(key, rights);
    return rights;
  }
}

/** Returns the unmet prerequisite for managing client accounts, or `null` if there is none. */
export function lackingForNames(node: NodeHandle, { name }: Author): string | null {
  // The first account revokes anonymous access, so only an operator with the secret could undo it.
  if (name === '') return 'DOOZER_RWSECRET, set on all nodes';
  return node.view().behaviourVersion < authorsVersion ? '`doozer finish-upgrade` first' : null;
}

/**
 * The permissions of one account secret. They are read from the tree, so a change takes effect as
 * soon as this node applies it.
 */
class NamedRights implements Rights {
  readonly name: string;
  readonly operator = null;
  readonly node: ClientNode;
  readonly isFixed = false;
  readonly #parts: NamesParts;
  readonly #hash: SecretHash;
  readonly #names: Names;
  #file: File | undefined;
  #scope: Scope = nothing;
  #address = '';
  /** True if the account has a newer secret. */
  #isOld = false;
  #seenAgainMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, hash: SecretHash, parts: NamesParts, names: Names) {
    this.name = name;
    this.#hash = hash;
    this.#parts = parts;
    this.#names = names;
    this.node = new SeenNode(parts.node, this);
  }

  get isOver(): boolean {
    return this.scope() === nothing;
  }

  readonly scope = (): Scope => {
    const file = this.#parts.node.view().files.get(fileOf(this.name));
    if (file !== this.#file) {
      this.#file = file;
      this.#scope = file === undefined ? nothing : this.#read(file);
    }
    return this.#scope;
  };

  readonly refusal = (): ClusterError | null => {
    if (this.isOver) return denied('a valid secret');
    return this.#names.isStale ? stale() : null;
  };

  readonly seen = (address = this.#address): void => {
    this.#address = address;
    this.scope();
    const { clock, node, wallMs } = this.#parts;
    const nowMs = clock.now();
    if (wallMs === undefined || nowMs < this.#seenAgainMs) return;
    this.#seenAgainMs = nowMs + limits.accessOldSeenMs;
    const note = () => noteSeen(node, { name: this.name, address, isOld: this.#isOld }, wallMs());
    this.#parts.errors.guard('file', childOf(seenFolder, this.name), note, () => {});
  };

  #read(file: File): Scope {
    const entry = entryIn(this.name, file, this.#parts);
    const { salt, sha256 } = this.#hash;
    const secrets = entry?.secrets ?? [];
    const at = secrets.findIndex((hash) => hash.salt === salt && hash.sha256 === sha256);
    if (entry === null || at === -1) return nothing;
    const isOld = at < secrets.length - 1;
    if (isOld !== this.#isOld) this.#seenAgainMs = Number.NEGATIVE_INFINITY;
    this.#isOld = isOld;
    return scopeIn(this.name, entry);
  }
}

/** Returns `null` for a file that cannot be read: its name has no permissions. */
const entryIn = (name: string, { body }: File, { errors }: NamesParts): AccessEntry | null =>
  errors.guard(
    'file',
    fileOf(name),
    () => parseAccess(body),
    () => null,
  );

function scopeIn(name: string, { read, write }: AccessEntry): Scope {
  const globs = (texts: readonly string[]) => texts.flatMap((text) => compileGlob(text) ?? []);
  return new Scope(globs(read), globs(write), name);
}

const fileOf = (name: string): Path => childOf(accessFolder, name);

const stale = (): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    `This node has had no contact with a leader for ${limits.accessQuietMs} ms, so it cannot verify that the secret is still valid`,
  );
