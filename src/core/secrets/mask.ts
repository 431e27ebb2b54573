import { findSecretEntries, findSecretFields, findSecretSections, type Span } from './fields.ts';
import { classifyName, isCollectionName, isPlaceholder, looksRandom } from './names.ts';
import { findSecretPatterns } from './patterns.ts';

/** Stands for a secret of any length. */
export const secretMask = '(hidden)';
const changedSecretMask = '(hidden, changed)';

/** A password can start inside a text's visible part, and be recognisable only by what follows. */
const lookaheadLength = 4096;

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
  toMask: (secret: string) => string,
): string {
  let [result, at] = ['', 0];
  for (const { start, end } of spans) {
    if (start >= text.length) break;
    result += text.slice(at, start) + toMask(text.slice(start, end));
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
 * Masks the versions of a file, oldest first, or returns `null` if none has a secret. A secret that
 * the previous version lacks is marked, so that a diff shows where it changed.
 */
export function maskVersions(path: string, texts: readonly string[]): string[] | null {
  let earlier = new Set<string>();
  let hasSecret = false;
  const masked = texts.map((text) => {
    const current = new Set<string>();
    const result = replaceSpans(text, findSecrets(path, text), (secret) => {
      current.add(secret);
      return earlier.size === 0 || earlier.has(secret) ? secretMask : changedSecretMask;
    });
    hasSecret ||= current.size > 0;
    earlier = current;
    return result;
  });
  return hasSecret ? masked : null;
}
