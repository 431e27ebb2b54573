import { findSecretEntries, findSecretFields, findSecretSections, type Span } from './fields.ts';
import { classifyName, isCollectionName, isPlaceholder, looksRandom } from './names.ts';
import { findSecretPatterns } from './patterns.ts';

/** Stands for a secret of any length. */
export const secretMask = '(hidden)';
const changedSecretMask = '(hidden, changed)';

/** A password can start inside a text's visible part, and be recognisable only by what follows. */
const lookaheadLength = 4096;
/** The last word in this many characters before a secret counts as the name of its field. */
const fieldLengthMax = 80;

function isSecretFile(path: string, text: string): boolean {
  const names = path.split('/');
  const kind = classifyName(names.pop() ?? '');
  if (kind === 'secret' || names.some(isCollectionName)) return !isPlaceholder(text);
  return kind === 'ambiguous' && looksRandom(text.trim());
}

/** Returns the secrets in order, without overlaps. */
export function findSecrets(path: string, text: string): Span[] {
  if (isSecretFile(path, text)) return [{ start: 0, end: text.length }];
  const fields = findSecretFields(text);
  return mergeSpans([
    ...fields,
    ...findAnchoredSecrets(text, fields),
    ...findSecretSections(text),
    ...findSecretEntries(text),
    ...findSecretPatterns(text),
  ]);
}

/** Returns the values on the lines of the YAML anchors that secret fields refer to, as in `password: *name`. */
function findAnchoredSecrets(text: string, fields: readonly Span[]): Span[] {
  const aliases = new Set(
    fields.flatMap(({ end, start }) => /^\*(\S+)/.exec(text.slice(start, end))?.[1] ?? []),
  );
  if (aliases.size === 0) return [];
  return [...text.matchAll(/(?<=\s)&(\S+)[ \t]+(\S[^\r\n]*)/g)].flatMap((match) => {
    const [whole, name = '', value = ''] = match;
    const end = match.index + whole.length;
    return aliases.has(name) ? [{ start: end - value.length, end }] : [];
  });
}

/** Masks only the secrets that their own form gives away, so that the words of a message stay. */
export const maskSecretsInMessage = (text: string): string =>
  replaceSpans(text, mergeSpans(findSecretPatterns(text)), () => secretMask);

/** A colon before plain words continues a sentence, as in `invalid token: it has expired`. */
const sentenceColon = /(?<=\w):(?= [A-Za-z][a-z]* [A-Za-z])/g;

/**
 * Also masks the values of secret fields, for a text that another program wrote, such as a check's output.
 * Returns the first `length` characters.
 */
export function maskSecretsInReason(text: string, length = text.length): string {
  const searched = text.slice(0, length + lookaheadLength);
  const spans = mergeSpans([
    ...findSecretFields(searched.replace(sentenceColon, ';')),
    ...findSecretPatterns(searched),
  ]);
  return replaceSpans(text.slice(0, length), spans, () => secretMask);
}

function mergeSpans(spans: Span[]): Span[] {
  const merged: { start: number; end: number }[] = [];
  for (const { start, end } of spans.sort((a, b) => a.start - b.start)) {
    const last = merged.at(-1);
    if (last !== undefined && start <= last.end) last.end = Math.max(last.end, end);
    else merged.push({ start, end });
  }
  return merged;
}

function replaceSpans(
  text: string,
  spans: readonly Span[],
  toMask: (secret: string, precedingText: string) => string,
): string {
  let [result, at] = ['', 0];
  for (const { start, end } of spans) {
    if (start >= text.length) break;
    const precedingText = text.slice(at, start);
    result += precedingText + toMask(text.slice(start, end), precedingText);
    at = end;
  }
  return result + text.slice(at);
}

/** Returns the first `length` characters of a file's text, with `secretMask` for each likely secret. */
export function maskSecrets(path: string, text: string, length = text.length): string {
  const spans = findSecrets(path, text.slice(0, length + lookaheadLength));
  return replaceSpans(text.slice(0, length), spans, () => secretMask);
}

/**
 * Masks the versions of a file, oldest first, or returns `null` if none has a secret. A secret is marked
 * if its field had another in the previous version, or if both the field and the secret are new.
 */
export const maskVersions = (path: string, texts: readonly string[]): string[] | null =>
  replaceInVersions(path, texts, (_, mask) => mask);

function replaceInVersions(
  path: string,
  texts: readonly string[],
  replace: (secret: string, mask: string) => string,
): string[] | null {
  let earlierByField = new Map<string, string[]>();
  let hasSecret = false;
  const masked = texts.map((text) => {
    const earlier = new Set([...earlierByField.values()].flat());
    const secretsByField = new Map<string, string[]>();
    const result = replaceSpans(text, findSecrets(path, text), (secret, precedingText) => {
      const field =
        precedingText
          .slice(-fieldLengthMax)
          .match(/[\w.-]*\w/g)
          ?.at(-1) ?? '';
      const secrets = secretsByField.get(field) ?? [];
      const previous = earlierByField.get(field)?.[secrets.length];
      secrets.push(secret);
      secretsByField.set(field, secrets);
      const isSame =
        previous === undefined ? earlier.size === 0 || earlier.has(secret) : previous === secret;
      return replace(secret, isSame ? secretMask : changedSecretMask);
    });
    hasSecret ||= secretsByField.size > 0;
    earlierByField = secretsByField;
    return result;
  });
  return hasSecret ? masked : null;
}

/** Returns a line of a diff, by its index in the old text, the new text, or both if it is unchanged. */
export type LineMasker = (oldIndex: number | null, newIndex: number | null) => string;

export const splitLines = (text: string): string[] => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/**
 * Masks the lines of a diff, or returns `null` if neither text has a secret. Callers compare the real
 * lines, because no diff of masked texts can tell which of two secrets has moved or changed.
 */
export function createLineMasker(path: string, before: string, after: string): LineMasker | null {
  const masked = replaceInVersions(path, [before, after], (secret, mask) =>
    secret.replace(/[^\r\n]+/g, mask),
  );
  if (masked === null) return null;
  const [oldLines = [], newLines = []] = masked.map(splitLines);
  return (oldIndex, newIndex) => {
    const [oldLine = '', newLine = ''] = [oldLines[oldIndex ?? -1], newLines[newIndex ?? -1]];
    if (oldIndex === null || newIndex === null) return oldLine + newLine;
    // Its neighbours can make a line a secret in only one of the versions.
    return oldLine.includes(secretMask)
      ? oldLine
      : newLine.replaceAll(changedSecretMask, secretMask);
  };
}
