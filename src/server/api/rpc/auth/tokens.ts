import { isAccessName } from '../../../../protocol/index.ts';

/** The user name that goes with the read-write secret in protocols that log in by name. */
export const rootUser = 'root';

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
export function userInToken(token: string): string | null {
  const user = token.slice(0, Math.max(token.lastIndexOf('.'), 0));
  return isAccessName(user) ? user : null;
}
