// Applies the rules of core/secrets, which work on text, to the settings of a parsed document.
import { findSecrets, isKubernetesSecret, secretMask } from '../secrets/index.ts';
import { formatSettingValue, isCollection, listChildren, type SettingKey } from './settings.ts';

/** The values that probably are or contain a secret, by their list or mapping and then by their key. */
export type SecretSettings = ReadonlyMap<unknown, ReadonlyMap<SettingKey, unknown>>;

/** A value that is neither a list nor a mapping, and its place in the text of the whole document. */
type Leaf = {
  readonly parent: object;
  readonly key: SettingKey;
  readonly value: unknown;
  readonly start: number;
  readonly end: number;
};

/** `path` is that of the document, whose name may say that all of it is secret. */
export function findSecretSettings(path: string, document: object): SecretSettings {
  const { leaves, text } = printLeaves(document);
  const spans = isKubernetesSecret(text)
    ? [{ start: 0, end: text.length }]
    : findSecrets(path, text);
  const secrets = new Map<unknown, Map<SettingKey, unknown>>();
  let next = 0;
  for (const { end, key, parent, start, value } of leaves) {
    while ((spans[next]?.end ?? Number.POSITIVE_INFINITY) <= start) next++;
    if ((spans[next]?.start ?? end) < end)
      secrets.set(parent, (secrets.get(parent) ?? new Map<SettingKey, unknown>()).set(key, value));
  }
  return secrets;
}

function printLeaves(document: object): { readonly leaves: Leaf[]; readonly text: string } {
  const leaves: Leaf[] = [];
  let text = '';
  const print = (parent: object): void => {
    text += Array.isArray(parent) ? '[' : '{';
    for (const [i, [key, value]] of (listChildren(parent) ?? []).entries()) {
      text += `${i === 0 ? '' : ','}${typeof key === 'number' ? '' : `${JSON.stringify(key)}:`}`;
      if (isCollection(value)) print(value);
      else {
        const start = text.length;
        text += formatSettingValue(value);
        leaves.push({ parent, key, value, start, end: text.length });
      }
    }
    text += Array.isArray(parent) ? ']' : '}';
  };
  print(document);
  return { leaves, text };
}

/** Hides `secrets` in the message of a schema, which may quote the value that it rejects. */
export function maskMessage(message: string, secrets: SecretSettings): string {
  const values = [...secrets.values()].flatMap((byKey) => [...byKey.values()]);
  const forms = values.flatMap((secret) => {
    if (typeof secret === 'string') return [secret, JSON.stringify(secret).slice(1, -1)];
    return typeof secret === 'number' || typeof secret === 'bigint' ? [String(secret)] : [];
  });
  const found = forms.filter((form) => form !== '' && message.includes(form));
  if (found.length === 0) return message;
  const alternatives = found
    .sort((a, b) => b.length - a.length)
    .map((form) => form.replace(/[^\w\s]/g, '\\$&'));
  // Only whole words count, or a secret of one letter would damage the message.
  return message.replace(
    new RegExp(`(?<!\\w)(?:${alternatives.join('|')})(?:n\\b|(?!\\w))`, 'g'),
    secretMask,
  );
}
