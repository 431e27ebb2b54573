// Decides from the name of a file or a field whether its value is a secret.

/** A name is `ambiguous` if only a random-looking value makes it a secret, as with `STRIPE_KEY`. */
export type NameKind = 'secret' | 'ambiguous' | 'harmless';

const nameLengthMax = 100;
const toSet = (words: string): ReadonlySet<string> => new Set(words.split(/\s+/));

/** Most names lack all of these, which saves splitting them. */
export const secretStems = /pass|pwd|secret|token|cred|key|auth|salt/i;
const secretWord =
  /(?:passwords?|passwd|passphrase|secrets?|token|credentials?|(?:api|access|master|private|secret)keys?)$|^(?:(?:admin|db|root|user)?(?:pass|pwd)|creds)$/;
const collectionName = /(?:passwords|secrets|credentials|^tokens|api[-_]?keys)$/i;
const secretKeyPurposes = toSet(`access account admin api app auth client crypto decryption deploy
  encryption hmac jwt licence license master private server session shared signing ssh ssl tls`);
/** These name a secret only at the end of a name. */
const finalWords = toSet('authorization salt');
const ambiguousWords = toSet('auth key keys');
/** These words at the end of a name change nothing, as in `API_KEY_OLD`. */
const variantWords =
  toSet(`b64 base64 current data dev hex live new old pem previous prod production
  staging test value`);
/** At the end of a name, these say that the value describes a secret, as in `token_ttl`. */
const propertyWords = toSet(`age algorithm arn attempts audience budget bytes cost count days dir
  directory disabled duration enabled endpoint env expiration expires expiry field file format header
  host hours id interval issuer length lifetime limit manager max method min minutes mode ms name
  namespace path policy port prefix provider rate ref regex required rotation rounds scope seconds
  service size store threshold through timeout ttl type version`);
/** Directly before a word for a secret, these cancel it, as in `PUBLIC_KEY` and `imagePullSecrets`. */
const cancellingWords =
  toSet(`cache first foreign idempotency object partition primary proxy pub public
  publishable pull routing second shard site sort`);

const splitWords = (name: string): string[] =>
  (name.slice(-nameLengthMax).match(/[A-Z]?[a-z]+(?:64)?|[A-Z]+(?:64)?(?![a-z])/g) ?? []).map(
    (word) => word.toLowerCase(),
  );

export function classifyName(name: string): NameKind {
  if (!secretStems.test(name)) return 'harmless';
  const words = splitWords(name);
  while (variantWords.has(words.at(-1) ?? '')) words.pop();
  const [previous = '', last = ''] = [words.at(-2), words.at(-1)];
  if (propertyWords.has(last)) return 'harmless';
  const isAboutSecret = (word: string, i: number): boolean => {
    const before = words[i - 1] ?? '';
    if (word === 'key' || word === 'keys') return secretKeyPurposes.has(before);
    // `PROXY_PASSWORD` is a secret, although `proxy_pass` is not.
    return secretWord.test(word) && (word.startsWith('passw') || !cancellingWords.has(before));
  };
  if (finalWords.has(last) || words.some(isAboutSecret)) return 'secret';
  return ambiguousWords.has(last) && !cancellingWords.has(previous) ? 'ambiguous' : 'harmless';
}

/** Returns true if everything in a directory of this name is a secret. */
export const isCollectionName = (name: string): boolean =>
  collectionName.test(name.slice(-nameLengthMax)) && !/pull/i.test(name);

/** Returns true for a value that only switches something on or off, or refers to a variable. */
export const isPlaceholder = (value: string): boolean =>
  /^(?:|true|false|yes|no|on|off|null|none|~|\[\]|\{\}|\$\{\w+\}|\{\{[ \w.]+\}\})$/i.test(
    value.trim(),
  );

export const looksRandom = (value: string): boolean =>
  value.length >= 16 &&
  /^[\w+-][\w+/.-]*={0,2}$/.test(value) &&
  /\d/.test(value) &&
  /[A-Za-z]/.test(value) &&
  // Words and numbers between separators, as in `orders-2024-archive`, are shorter.
  /[A-Za-z0-9]{12}/.test(value);
