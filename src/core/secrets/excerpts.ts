// The one-line excerpts of values in listings and search results. They never quote a Kubernetes Secret.
// Other likely secrets are masked if the caller gives the file's path as `maskAs`.
import { decodeUtf8, limits } from '../../base/index.ts';
import { isKubernetesSecret } from './kubernetes.ts';
import { maskSecrets, secretMask } from './mask.ts';

/** The start of Kubernetes' protobuf envelope: the API version and the kind, each after its length. */
const protobufEnvelope = /^k8s\0\n.\n.([\w./-]+)\x12.(\w+)\x12/s;
/** An object as the API server writes it in JSON. */
const jsonEnvelope = /^\{(?=.*?"apiVersion":"([\w./-]+)")(?:"apiVersion":"[^"]*",)?"kind":"(\w+)"/;
const binaryRuns = /[\0-\x08\x0e-\x1f\x7f\ufffd]+/g;
const headLength = 4 * limits.webExcerptLength;
const lengthBeforeMatch = 10;
/** Anything before a match can make it a secret, but masking all of a large value would stall the node. */
const maskedLengthMax = 8 * 1024;

/** Also removes the characters that would change the direction of the surrounding text. */
const toLine = (text: string): string =>
  text
    .replace(binaryRuns, '·')
    .replace(/\p{Cf}/gu, '')
    .replace(/\s+/g, ' ');

const shorten = (line: string): string =>
  line.length > limits.webExcerptLength ? `${line.slice(0, limits.webExcerptLength)}…` : line;

/** Returns the start of a text, or a description of any other value. */
export function previewBody(body: Uint8Array, maskAs?: string): Excerpt {
  const text = decodeUtf8(body);
  const head = text.slice(0, headLength);
  if (head.startsWith('k8s:enc:')) return { description: 'encrypted by Kubernetes' };
  const [, apiVersion, kind] = protobufEnvelope.exec(head) ?? jsonEnvelope.exec(head) ?? [];
  if (kind !== undefined && kind !== 'Secret')
    return { description: shorten(`${kind} (${apiVersion})`) };
  if (isKubernetesSecret(text)) return { description: 'Secret, data hidden' };
  if (head.search(binaryRuns) !== -1) return { description: 'binary' };
  const shown = maskAs === undefined ? head : maskSecrets(maskAs, text, headLength);
  return shown === secretMask
    ? { description: secretMask }
    : { text: shorten(toLine(shown).trim()) };
}

/** Converts to lower case without moving any character. Only `İ` would become longer. */
const foldCase = (text: string): string => text.replaceAll('İ', 'i').toLowerCase();

const findMatch = (text: string, search: string): number =>
  foldCase(text).indexOf(foldCase(search));

/** Returns the first occurrence of `search` in any letter case, or `null`. Kubernetes' Secrets never match. */
export function searchBody(body: Uint8Array, search: string, maskAs?: string): Excerpt | null {
  const text = decodeUtf8(body);
  const start = findMatch(text, search);
  if (start === -1 || isKubernetesSecret(text)) return null;
  if (maskAs === undefined) return quoteMatch(text, start, search);
  if (start > maskedLengthMax)
    return { description: 'the match is too far in to check for secrets' };
  const masked = maskSecrets(maskAs, text, start + search.length + headLength);
  const maskedStart = findMatch(masked, search);
  return maskedStart === -1
    ? { description: 'the match is hidden' }
    : quoteMatch(masked, maskedStart, search);
}

function quoteMatch(text: string, start: number, search: string): Excerpt {
  const end = start + search.length;
  const before = toLine(text.slice(Math.max(0, start - lengthBeforeMatch), start)).trimStart();
  return {
    before: start > lengthBeforeMatch ? `…${before}` : before,
    match: toLine(text.slice(start, end)),
    after: shorten(toLine(text.slice(end, end + headLength))),
  };
}

export type Excerpt =
  | { readonly text: string }
  | { readonly description: string }
  | { readonly before: string; readonly match: string; readonly after: string };
