import {
  ClusterError,
  decodeText,
  type InternalErrors,
  limits,
  utf8,
} from '../../../../base/index.ts';
import {
  accessDirectory,
  compileGlob,
  joinPath,
  type Path,
  seenDirectory,
} from '../../../../core/paths/index.ts';
import { authorsVersion, children, type File } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type AccessEntry,
  formatSeen,
  isAccessName,
  type LastSeen,
  nameInSecret,
  parseAccess,
  parseSeen,
  parseTimestamp,
  type SecretHash,
} from '../../../../protocol/index.ts';
import { formatTimestamp } from '../../../../protocol/native/index.ts';
import type { ClientNode, NodeHandle } from '../../../node/index.ts';
import type { AccountUsage, AccountUsages } from '../account-limits/account-usage.ts';
import { AuthorizedNode } from './authorized-node.ts';
import type { ClientPermissions } from './permissions.ts';
import { emptyScope, permissionDenied, Scope } from './scope.ts';

/** The hash of a secret, or the common name of a certificate. */
type Credential = SecretHash | string;

export type ClientAccountsDeps = {
  readonly node: NodeHandle;
  readonly clock: Pick<Clock, 'now'>;
  readonly errors: InternalErrors;
  readonly accountUsages: AccountUsages;
  /**
   * Returns the SHA-256 hash of a string in hexadecimal. If absent, client accounts are disabled.
   */
  readonly sha256?: ((text: string) => string) | undefined;
  /** Returns the Unix time in milliseconds. If absent, last-seen times are not recorded. */
  readonly wallMs?: (() => number) | undefined;
};

/** The client accounts (named clients with their own secrets) stored in this node's tree. */
export class ClientAccounts {
  readonly #deps: ClientAccountsDeps;
  /** Caches the permissions of each secret that was presented and may still be valid. */
  readonly #permissionsCache = new Map<string, AccountPermissions>();
  readonly #entryByFile = new WeakMap<File, AccessEntry | null>();
  /** The latest time at which this node is known to have had contact with a leader. */
  #leaderContactAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ClientAccountsDeps) {
    this.#deps = deps;
  }

  /** True if at least one account exists. Anonymous clients then have no permissions. */
  get hasAccounts(): boolean {
    const { behaviourVersion, directories } = this.#deps.node.view();
    // Data that predates accounts may have ordinary files there, which must stay readable.
    return directories.has(accessDirectory) && behaviourVersion >= authorsVersion;
  }

  /**
   * True if this node has been without a leader for so long that it may have missed a revocation.
   */
  get isLeaderContactStale(): boolean {
    const { clock, node } = this.#deps;
    const nowMs = clock.now();
    const ageMs = node.stateAgeMs();
    if (ageMs !== null) this.#leaderContactAtMs = Math.max(this.#leaderContactAtMs, nowMs - ageMs);
    return nowMs - this.#leaderContactAtMs > limits.accessLeaderlessMs;
  }

  /**
   * Returns the permissions for a secret, `null` if the secret is wrong, or an error if this node
   * is too stale to tell.
   */
  findPermissions(secret: Uint8Array): ClientPermissions | ClusterError | null {
    const { sha256 } = this.#deps;
    const text = decodeText(secret);
    const name = text === null ? null : nameInSecret(text);
    if (text === null || name === null || sha256 === undefined) return null;
    return this.findByHash(name, ({ salt, sha256: known }) => sha256(`${salt}${text}`) === known);
  }

  /** Like `findPermissions`, for the account's first secret whose stored hash satisfies `matches`. */
  findByHash(
    name: string,
    matches: (hash: SecretHash) => boolean,
  ): ClientPermissions | ClusterError | null {
    if (this.isLeaderContactStale) return staleAccountsError();
    const hash = this.#findEntry(name)?.secrets.find(matches);
    return hash === undefined ? null : this.#getCachedPermissions(name, hash);
  }

  /**
   * Returns the permissions of the account that has this name, or else of the first that lists it as
   * a common name, or `null`.
   */
  findByCommonName(commonName: string): ClientPermissions | null {
    if (isAccessName(commonName) && this.#findEntry(commonName) !== null)
      return this.#getCachedPermissions(commonName, commonName);
    if (!this.hasAccounts) return null;
    for (const name of children(this.#deps.node.view(), accessDirectory)) {
      if (isAccessName(name) && this.#findEntry(name)?.commonNames?.includes(commonName))
        return this.#getCachedPermissions(name, commonName);
    }
    return null;
  }

  #findEntry(name: string): AccessEntry | null {
    if (!this.hasAccounts) return null;
    const file = this.#deps.node.view().files.get(getAccountPath(name));
    if (file === undefined) return null;
    if (!this.#entryByFile.has(file))
      this.#entryByFile.set(file, readAccessEntry(name, file, this.#deps));
    return this.#entryByFile.get(file) ?? null;
  }

  /** Returns the paths that the account may read and write, according to this node's tree. */
  getScope(name: string): Scope {
    const file = this.#deps.node.view().files.get(getAccountPath(name));
    const entry = file === undefined ? null : readAccessEntry(name, file, this.#deps);
    return entry === null ? emptyScope : createAccountScope(name, entry);
  }

  #getCachedPermissions(name: string, credential: Credential): ClientPermissions {
    const key = `${name} ${typeof credential === 'string' ? `CN=${credential}` : credential.sha256}`;
    const known = this.#permissionsCache.get(key);
    if (known?.isRevoked === false) return known;
    for (const [old, { isRevoked }] of this.#permissionsCache)
      if (isRevoked) this.#permissionsCache.delete(old);
    const permissions = new AccountPermissions(name, credential, this.#deps, this);
    // The caller checks the account's limits next.
    permissions.scope();
    this.#permissionsCache.set(key, permissions);
    return permissions;
  }
}

/**
 * The permissions of one account secret. They are read from the tree, so a change takes effect as
 * soon as this node applies it.
 */
class AccountPermissions implements ClientPermissions {
  readonly name: string;
  readonly operatorNode = null;
  readonly node: ClientNode;
  readonly needsPolling = true;
  readonly account: AccountUsage;
  readonly #deps: ClientAccountsDeps;
  /** `null` for a client that was identified by its certificate. */
  readonly secretHash: SecretHash | null;
  readonly #credential: Credential;
  readonly #accounts: ClientAccounts;
  /** The revision that created the account. It distinguishes the account from a later one with its name. */
  readonly #created: number | undefined;
  #lastParsedAccountFile: File | undefined;
  #scope: Scope = emptyScope;
  /** True if the account has a newer secret. */
  #isOldSecret = false;
  #nextSeenRecordAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    name: string,
    credential: Credential,
    deps: ClientAccountsDeps,
    names: ClientAccounts,
  ) {
    this.name = name;
    this.#credential = credential;
    this.secretHash = typeof credential === 'string' ? null : credential;
    this.#deps = deps;
    this.#accounts = names;
    this.node = new AuthorizedNode(deps.node, this);
    this.account = deps.accountUsages.get(name);
    this.#created = deps.node.view().files.get(getAccountPath(name))?.created;
  }

  get isRevoked(): boolean {
    return this.scope() === emptyScope;
  }

  readonly scope = (): Scope => {
    const file = this.#deps.node.view().files.get(getAccountPath(this.name));
    if (file !== this.#lastParsedAccountFile) {
      this.#lastParsedAccountFile = file;
      const entry = file === undefined ? null : readAccessEntry(this.name, file, this.#deps);
      this.#scope = entry === null ? emptyScope : this.#toScope(entry);
      this.account.update(file === undefined ? null : (entry?.limits ?? {}));
    }
    return this.#scope;
  };

  readonly getAccessError = (): ClusterError | null => {
    if (this.isRevoked) return permissionDenied('a valid secret');
    return this.#accounts.isLeaderContactStale ? staleAccountsError() : null;
  };

  readonly disconnectIfRemoved = (): void => {
    if (this.isRevoked && this.#lastParsedAccountFile?.created !== this.#created)
      this.account.disconnectRemoved();
  };

  readonly recordSeen = (address: string): void => {
    this.scope();
    const { clock, node, wallMs } = this.#deps;
    const nowMs = clock.now();
    if (wallMs === undefined || nowMs < this.#nextSeenRecordAtMs) return;
    this.#nextSeenRecordAtMs = nowMs + limits.oldSecretLastSeenUpdateMs;
    const note = () =>
      recordLastSeen(
        node,
        { name: this.name, address, usedOldSecret: this.#isOldSecret },
        wallMs(),
      );
    this.#deps.errors.runCatching('file', joinPath(seenDirectory, this.name), note, () => {});
  };

  #toScope(entry: AccessEntry): Scope {
    const credential = this.#credential;
    if (typeof credential === 'string') {
      const isListed = credential === this.name || entry.commonNames?.includes(credential);
      return isListed ? createAccountScope(this.name, entry) : emptyScope;
    }
    const { salt, sha256 } = credential;
    const { secrets } = entry;
    const at = secrets.findIndex((hash) => hash.salt === salt && hash.sha256 === sha256);
    if (at === -1) return emptyScope;
    const isOld = at < secrets.length - 1;
    if (isOld !== this.#isOldSecret) this.#nextSeenRecordAtMs = Number.NEGATIVE_INFINITY;
    this.#isOldSecret = isOld;
    return createAccountScope(this.name, entry);
  }
}

/**
 * Parses an account file. Returns `null` if the file is invalid, in which case the account has no
 * permissions.
 */
const readAccessEntry = (
  name: string,
  { body }: File,
  { errors }: ClientAccountsDeps,
): AccessEntry | null =>
  errors.runCatching(
    'file',
    getAccountPath(name),
    () => parseAccess(body),
    () => null,
  );

function createAccountScope(name: string, { read, write }: AccessEntry): Scope {
  const globs = (texts: readonly string[]) => texts.flatMap((text) => compileGlob(text) ?? []);
  return new Scope(globs(read), globs(write), name);
}

const getAccountPath = (name: string): Path => joinPath(accessDirectory, name);

const staleAccountsError = (): ClusterError =>
  new ClusterError(
    'ERR_NO_LEADER',
    `This node has had no contact with a leader for ${limits.accessLeaderlessMs} ms, so it cannot verify that the secret is still valid`,
  );

/** A client that was just active. `isOld` is true if it used an older secret of its account. */
type ClientActivity = {
  readonly name: string;
  readonly address: string;
  readonly usedOldSecret: boolean;
};

/** Records in the tree when a named client was last seen, unless any node has done so recently. */
function recordLastSeen(
  node: NodeHandle,
  { name, address, usedOldSecret }: ClientActivity,
  wallMs: number,
): void {
  const path = joinPath(seenDirectory, name);
  const before = node.view().files.get(path);
  const known = before === undefined ? null : parseSeen(before.body);
  if (known !== null && isRecentlyRecorded(known, usedOldSecret, wallMs)) return;
  const seen = { at: formatTimestamp(wallMs), address };
  const body = formatSeen({ ...seen, old: usedOldSecret ? seen : (known?.old ?? null) });
  node.propose({
    command: {
      kind: 'transaction',
      compares: [
        { kind: 'exists', path: joinPath(accessDirectory, name), exists: true },
        // If several nodes saw the client at the same time, only one write succeeds.
        { kind: 'changed', path, relation: 'equal', revision: before?.changed ?? 0 },
      ],
      ifTrue: [{ kind: 'set', path, body: utf8(body), guard: -1 }],
      ifFalse: [],
    },
    waiter: { onApplied: () => {}, onFailed: () => {} },
  });
}

function isRecentlyRecorded({ at, old }: LastSeen, isOld: boolean, wallMs: number): boolean {
  const isWithin = (ms: number, recordedAt: string) =>
    Math.abs(wallMs - parseTimestamp(recordedAt)) < ms;
  // During a rotation, operators watch for the last use of the old secret and the first use of the
  // new one.
  if (isOld) return old !== null && isWithin(limits.oldSecretLastSeenUpdateMs, old.at);
  return isWithin(limits.lastSeenUpdateMs, at) && at !== old?.at;
}
