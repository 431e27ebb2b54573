import { decodeText, isTooDeep, jsonTooDeepMessage, limits, parseRecord } from '../base/index.ts';
import { compileGlob } from '../core/paths/index.ts';
import { operatorName } from '../core/tree/index.ts';

/*
 * Per-client secrets and permissions. `/ctl/access/NAME` defines what a client that presents NAME's
 * secret may do:
 *
 * `{"read":["/**"],"write":["/config/**"],"secrets":[{"salt":"...","sha256":"..."}]}`
 *
 * `sha256` is the hex digest of the salt followed by the secret. A secret consists of NAME, a dot
 * and 32 random characters, so it identifies its owner.
 */

export type SecretHash = { readonly salt: string; readonly sha256: string };

/** The keys of `"limits"` in an account's file, and the options of `doozer access limit` that set them. */
export const accountLimitOptions = {
  connections: 'connections',
  watches: 'watches',
  leases: 'leases',
  writesPerSecond: 'writes-per-second',
} as const;

export type AccountLimitName = keyof typeof accountLimitOptions;

export const accountLimitNames = Object.keys(accountLimitOptions) as readonly AccountLimitName[];

/** A limit that is absent is off. */
export type AccountLimits = { readonly [Name in AccountLimitName]?: number };

export const isAccountLimit = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) > 0;

export type AccessEntry = {
  /** Path globs. Write permission implies read permission. */
  readonly read: readonly string[];
  readonly write: readonly string[];
  /** Any of these secrets is accepted. */
  readonly secrets: readonly SecretHash[];
  /** Certificates with these common names identify the client, as does one with its own name. */
  readonly commonNames?: readonly string[];
  /** Absent if the account has no limit. */
  readonly limits?: AccountLimits | undefined;
};

/** The time (by a node's clock) and address of a client's last connection. */
export type ClientSighting = { readonly at: string; readonly address: string };

/**
 * The contents of `/ctl/seen/NAME`. `old` is the last use of a secret other than the latest, or
 * `null` if there was none.
 */
export type LastSeen = ClientSighting & { readonly old: ClientSighting | null };

export const formatSeen = ({ at, address, old }: LastSeen): string =>
  JSON.stringify({ at, address, ...(old && { old: { at: old.at, address: old.address } }) });

/** Returns `null` if the body is invalid. */
export function parseSeen(body: Uint8Array): LastSeen | null {
  const value = parseRecord(decodeText(body) ?? '');
  const old = value?.['old'];
  if (!isSighting(value)) return null;
  return { at: value.at, address: value.address, old: isSighting(old) ? old : null };
}

function isSighting(value: unknown): value is ClientSighting {
  if (typeof value !== 'object' || value === null) return false;
  const { at, address } = value as Partial<Record<keyof ClientSighting, unknown>>;
  return typeof address === 'string' && typeof at === 'string' && parseTimestamp(at) > 0;
}

/** Parses a timestamp into Unix milliseconds. */
// oxlint-disable-next-line no-restricted-globals -- Parses a stored time and does not read the clock.
export const parseTimestamp = (at: string): number => Date.parse(at);

const namePattern = /^[a-z0-9][a-z0-9_-]{0,62}$/;

/** Names must be lower case, so that no two differ only in case. */
export const isAccessName = (text: string): boolean =>
  namePattern.test(text) && text !== operatorName;

/**
 * Returns the client name that a secret claims, without verifying it, or `null` if it has no valid
 * name.
 */
export function nameInSecret(secret: string): string | null {
  const end = secret.lastIndexOf('.');
  const name = secret.slice(0, Math.max(end, 0));
  return isAccessName(name) ? name : null;
}

export function formatAccess(entry: AccessEntry): string {
  const { read, write, secrets, commonNames } = entry;
  return JSON.stringify({ read, write, secrets, commonNames, limits: entry.limits });
}

/**
 * Parses a file in `/ctl/access`. Returns `null` if it is invalid, in which case the client has no
 * permissions.
 */
export function parseAccess(body: Uint8Array): AccessEntry | null {
  const entry = readAccess(body);
  return typeof entry === 'string' ? null : entry;
}

/** Returns the entry in a file of `/ctl/access`, or the reason why the file is ignored. */
export function readAccess(body: Uint8Array): AccessEntry | string {
  const text = decodeText(body) ?? '';
  const value = parseRecord(text);
  if (value === null) return isTooDeep(text) ? jsonTooDeepMessage : 'it is not a JSON object';
  const { read, write, secrets, commonNames } = value;
  const { accessPatternsMax, accessSecretsMax } = limits;
  if (
    Array.isArray(read) &&
    Array.isArray(write) &&
    read.length + write.length > accessPatternsMax
  ) {
    return `it has more than ${accessPatternsMax} patterns`;
  }
  if (!isListOf(read, isGlob)) return '"read" must be a list of globs';
  if (!isListOf(write, isGlob)) return '"write" must be a list of globs';
  if (!isListOf(secrets, isSecretHash)) return '"secrets" must be a list of {"salt","sha256"}';
  if (secrets.length > accessSecretsMax) return `it has more than ${accessSecretsMax} secrets`;
  // Earlier releases ignore these keys, so an invalid value must not cost the client its permissions.
  const accountLimits = toAccountLimits(value['limits']);
  return {
    read,
    write,
    secrets,
    ...(isListOf(commonNames, isString) && { commonNames }),
    ...(accountLimits && { limits: accountLimits }),
  };
}

/** Returns the valid limits in `value`, or `undefined` if it has none. */
export function toAccountLimits(value: unknown): AccountLimits | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const valid = accountLimitNames
    .map((name) => [name, (value as Record<string, unknown>)[name]] as const)
    .filter(([, max]) => isAccountLimit(max));
  return valid.length === 0 ? undefined : Object.fromEntries(valid);
}

const isListOf = <T>(value: unknown, isItem: (item: unknown) => item is T): value is readonly T[] =>
  Array.isArray(value) && value.every(isItem);

const isString = (item: unknown): item is string => typeof item === 'string';

const isGlob = (item: unknown): item is string =>
  typeof item === 'string' && compileGlob(item) !== null;

function isSecretHash(item: unknown): item is SecretHash {
  if (typeof item !== 'object' || item === null) return false;
  const { salt, sha256 } = item as Partial<Record<keyof SecretHash, unknown>>;
  return typeof salt === 'string' && typeof sha256 === 'string' && /^[0-9a-f]{64}$/.test(sha256);
}

/** Returns the cost of a bcrypt hash, or `null` if it is malformed. */
export function parseBcryptCost(hash: string): number | null {
  const cost = Number(/^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$/.exec(hash)?.[1]);
  return cost >= 4 ? cost : null;
}

export const isUsablePasswordHash = (hash: string): boolean =>
  (parseBcryptCost(hash) ?? Number.POSITIVE_INFINITY) <= limits.bcryptCostMax;
