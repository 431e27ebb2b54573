import { ClusterError, decodeText, type InternalErrors, limits } from '../base/index.ts';
import type { ClientNode, NodeHandle } from '../node/index.ts';
import { accessFolder, childOf, compileGlob, type Path, seenFolder } from '../paths/index.ts';
import type { Clock } from '../ports/index.ts';
import { type AccessEntry, nameInSecret, parseAccess, type SecretHash } from '../protocol/index.ts';
import { type Author, authorsVersion, type File, type View } from '../tree/index.ts';
import { noteSeen } from './last-seen.ts';
import type { Rights } from './rights.ts';
import { denied, nothing, Scope } from './scope.ts';
import { SeenNode } from './seen-node.ts';

export type NamesParts = {
  readonly node: NodeHandle;
  readonly clock: Pick<Clock, 'now'>;
  readonly errors: InternalErrors;
  /** Of a text, in hexadecimal digits. Absent: no secret has a name. */
  readonly sha256?: ((text: string) => string) | undefined;
  /** Since 1970. Absent: nobody notes when a client was seen. */
  readonly wallMs?: (() => number) | undefined;
};

/**
 * The clients that have a secret of their own, as this node's tree has them. There are none by rules before
 * `authorsVersion`: members of earlier releases do not know them, and leases belong to nobody.
 */
export class Names {
  readonly #parts: NamesParts;
  /** Of each secret that was shown and may still count. */
  readonly #shown = new Map<string, NamedRights>();
  #directories: View['directories'] | null = null;
  #hasFolder = false;
  /** When this node was known to have heard of a leader. */
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(parts: NamesParts) {
    this.#parts = parts;
  }

  /** From the first name on who shows no secret has no right. */
  get any(): boolean {
    const { behaviourVersion, directories } = this.#parts.node.view();
    // Asked with each request of who shows no secret; few of them make or remove a directory.
    if (directories !== this.#directories) {
      this.#directories = directories;
      this.#hasFolder = directories.has(accessFolder);
    }
    return this.#hasFolder && behaviourVersion >= authorsVersion;
  }

  /** Names may have gone that this node knows. */
  get isStale(): boolean {
    const { clock, node } = this.#parts;
    const nowMs = clock.now();
    const ageMs = node.ageMs();
    if (ageMs !== null) this.#heardMs = Math.max(this.#heardMs, nowMs - ageMs);
    return nowMs - this.#heardMs > limits.accessQuietMs;
  }

  /** The rights that come with a secret; an error: who knows? `null`: none. */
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

  /** Where who goes by `name` may read and write, as far as this node knows. */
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

/** What there has to be before clients can have secrets of their own; `null`: nothing. */
export function lackingForNames(node: NodeHandle, { name }: Author): string | null {
  // With the first name all others lose their rights: who else could take that back?
  if (name === '') return 'DOOZER_RWSECRET, set on all nodes';
  return node.view().behaviourVersion < authorsVersion ? '`doozer finish-upgrade` first' : null;
}

/** What is written there about a name at any moment: a change counts from when this node has applied it. */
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
  /** The newest secret is another. */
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
    if (this.isOver) return denied('a secret that counts');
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
    `This node has heard of no leader for ${limits.accessQuietMs} ms, and cannot know whose secret still counts`,
  );
