import { isAccessName } from '../../../../protocol/index.ts';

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
  /** True if clients without a secret may read, until the first account exists. */
  readonly allowsAnonymousReads?: boolean;
  /** True if `rw` is the peer secret, which leaves anonymous clients unrestricted until etcd's authentication is enabled. */
  readonly isPeerOnly?: boolean;
  /** True if peers need no secret either, until etcd's authentication is enabled. */
  readonly isOptional?: boolean;
  /** A random secret with the permissions of `rw`, for the node's own backup process. */
  readonly copier?: string;
};

/**
 * Compares `given` with `secret` in a time that depends only on the length of `given`; an early
 * exit would reveal how many bytes matched. This module cannot import Node's `timingSafeEqual`.
 */
export function constantTimeEqual(secret: Uint8Array, given: Uint8Array): boolean {
  let differs = secret.length ^ given.length;
  for (let i = 0; i < given.length; i++) {
    differs |= (secret[i % Math.max(secret.length, 1)] ?? 0) ^ (given[i] ?? 0);
  }
  return differs === 0;
}

/**
 * Returns the token `USER.SIGNATURE`. It needs no stored state, so it is valid on every node, for
 * as long as the secrets that it is derived from.
 *
 * @param nodeSecret The read-write secret. Without it, anyone who can read a backup could derive
 * tokens from the stored hashes.
 * @param accountHash The stored hash of the account's secret, or an empty string for the operator.
 */
export function signToken(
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
export function parseTokenUser(token: string): string | null {
  const user = token.slice(0, Math.max(token.lastIndexOf('.'), 0));
  return isAccessName(user) ? user : null;
}

/** Returns true if the token has the form that `signToken` gives it. */
export const hasSignature = (token: string): boolean => /\.[0-9a-f]{64}$/.test(token);
