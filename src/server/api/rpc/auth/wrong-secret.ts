import { nameInSecret } from '../../../../protocol/index.ts';

/** The random part of a secret from `doozer access`. */
const generatedSuffix = /[.][0-9a-f]{32}$/;

/** Judges by the form of the secret alone, so that a stranger cannot find out which accounts exist. */
export function explainWrongSecret(secret: string): string {
  const name = generatedSuffix.test(secret) ? nameInSecret(secret) : null;
  return name === null
    ? "the secret is not this cluster's"
    : `this secret of the account ${name} was revoked, or is from another cluster; use the one that "doozer access renew" printed last`;
}
