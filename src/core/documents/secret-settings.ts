// Applies the rules of core/secrets, which work on text, to the settings of a parsed document.
import { findSecrets, isKubernetesSecret, secretMask } from '../secrets/index.ts';
import { formatSettingValue, listChildren } from './settings.ts';

/** A value that is neither a list nor a mapping, and its place in the text of the whole document. */
type Leaf = { readonly value: unknown; readonly start: number; readonly end: number };

/**
 * Returns the values in a document that probably are or contain a secret. Its `path` may say that all
 * of them are.
 */
export function findSecretSettings(path: string, document: object): unknown[] {
  const { leaves, text } = printLeaves(document);
  const spans = isKubernetesSecret(text)
    ? [{ start: 0, end: text.length }]
    : findSecrets(path, text);
  let next = 0;
  const secrets = leaves.filter(({ end, start }) => {
    while ((spans[next]?.end ?? Number.POSITIVE_INFINITY) <= start) next++;
    return (spans[next]?.start ?? end) < end;
  });
  return secrets
    .map(({ value }) => value)
    .filter((value) => typeof value !== 'boolean' && value !== null && value !== '');
}

function printLeaves(document: object): { readonly leaves: Leaf[]; readonly text: string } {
  const leaves: Leaf[] = [];
  let text = '';
  const print = (value: unknown): void => {
    const children = listChildren(value);
    if (children === null) {
      const start = text.length;
      text += formatSettingValue(value);
      return void leaves.push({ value, start, end: text.length });
    }
    text += Array.isArray(value) ? '[' : '{';
    for (const [i, [key, child]] of children.entries()) {
      text += `${i === 0 ? '' : ','}${typeof key === 'number' ? '' : `${JSON.stringify(key)}:`}`;
      print(child);
    }
    text += Array.isArray(value) ? ']' : '}';
  };
  print(document);
  return { leaves, text };
}

/** Each secret is searched in each message. Beyond this much text to search, whole messages are hidden. */
const searchedCharsMax = 50_000_000;

/** How valibot and ArkType end a message with the value, which a transformation may have changed. */
const receivedValue = /(?<=\b(?:received|was) )(?:".*"|-?\d[\w.+-]*)/is;

/** Hides `secrets` in the messages of a schema, which may quote the values that it rejects. */
export function maskMessages(
  issues: readonly { readonly message: string; readonly isAboutSecret: boolean }[],
  secrets: readonly unknown[],
): string[] {
  const forms = [...new Set(secrets.flatMap(listForms))].sort((a, b) => b.length - a.length);
  let charsLeft = searchedCharsMax;
  return issues.map(({ isAboutSecret, message }) => {
    charsLeft -= forms.length * message.length;
    if (charsLeft < 0) return secretMask;
    return forms.reduce(
      maskWord,
      isAboutSecret ? message.replace(receivedValue, secretMask) : message,
    );
  });
}

function listForms(secret: unknown): string[] {
  if (typeof secret === 'bigint') return [`${secret}n`, `${secret}`];
  if (typeof secret === 'number') return [`${secret}`];
  if (typeof secret !== 'string' || secret.trim() === '') return [];
  return [secret, secret.trim(), JSON.stringify(secret).slice(1, -1)];
}

/** Only whole words count, or a secret of one letter would damage the message. */
const maskWord = (message: string, word: string): string =>
  message.replaceAll(word, (_, at: number) =>
    /\w\w/.test(message.charAt(at - 1) + word.charAt(0)) ||
    /\w\w/.test(word.slice(-1) + message.charAt(at + word.length))
      ? word
      : secretMask,
  );
