// The one-line excerpts of values in listings and search results. They never quote a Kubernetes Secret.
import { decodeUtf8, limits } from '../../../base/index.ts';
import type { Excerpt } from './route-types.ts';

/** The start of Kubernetes' protobuf envelope: the API version and the kind, each after its length. */
const protobufEnvelope = /^k8s\0\n.\n.([\w./-]+)\x12.(\w+)\x12/s;
/** An object as the API server writes it in JSON. */
const jsonEnvelope = /^\{(?=.*?"apiVersion":"([\w./-]+)")(?:"apiVersion":"[^"]*",)?"kind":"(\w+)"/;
/** Together, these indicate a Secret anywhere in JSON or YAML. `ui/kubernetes.js` has the same test. */
const secretSigns = [/kind[\\"' ]{0,4}:[\\"' ]{0,8}Secret\b/, /\b(?:data|stringData)[\\"' ]{0,4}:/];
const binaryRuns = /[\0-\x08\x0e-\x1f\x7f\ufffd]+/g;
const headLength = 4 * limits.webExcerptLength;
const lengthBeforeMatch = 10;

const isSecret = (text: string): boolean =>
  protobufEnvelope.exec(text.slice(0, headLength))?.[2] === 'Secret' ||
  secretSigns.every((sign) => sign.test(text));

/** Also removes the characters that would change the direction of the surrounding text. */
const toLine = (text: string): string =>
  text
    .replace(binaryRuns, '·')
    .replace(/\p{Cf}/gu, '')
    .replace(/\s+/g, ' ');

const shorten = (line: string): string =>
  line.length > limits.webExcerptLength ? `${line.slice(0, limits.webExcerptLength)}…` : line;

/** Returns the start of a text, or a description of any other value. */
export function previewBody(body: Uint8Array): Excerpt {
  const text = decodeUtf8(body);
  const head = text.slice(0, headLength);
  if (head.startsWith('k8s:enc:')) return { description: 'encrypted by Kubernetes' };
  const [, apiVersion, kind] = protobufEnvelope.exec(head) ?? jsonEnvelope.exec(head) ?? [];
  if (kind !== undefined && kind !== 'Secret')
    return { description: shorten(`${kind} (${apiVersion})`) };
  if (isSecret(text)) return { description: 'Secret, data hidden' };
  if (head.search(binaryRuns) !== -1) return { description: 'binary' };
  return { text: shorten(toLine(head).trim()) };
}

/** Converts to lower case without moving any character. Only `İ` would become longer. */
const foldCase = (text: string): string => text.replaceAll('İ', 'i').toLowerCase();

/** Returns the first occurrence of `search` in any letter case, or `null`. Secrets never match. */
export function searchBody(body: Uint8Array, search: string): Excerpt | null {
  const text = decodeUtf8(body);
  const start = foldCase(text).indexOf(foldCase(search));
  if (start === -1 || isSecret(text)) return null;
  const end = start + search.length;
  const before = toLine(text.slice(Math.max(0, start - lengthBeforeMatch), start)).trimStart();
  return {
    before: start > lengthBeforeMatch ? `…${before}` : before,
    match: toLine(text.slice(start, end)),
    after: shorten(toLine(text.slice(end, end + headLength))),
  };
}
