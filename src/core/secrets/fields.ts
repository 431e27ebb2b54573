// Finds the values of secret fields in JSON, YAML, .env and similar text. It does not parse the text,
// which may be invalid, truncated or quoted inside another format.
import {
  classifyName,
  isCollectionName,
  isPlaceholder,
  looksRandom,
  type NameKind,
} from './names.ts';

export type Span = { readonly start: number; readonly end: number };

/** How far before a name its line may start. */
const marginLengthMax = 80;

/** Returns the position of the first match of a global pattern from `from` on, or the end of the text. */
function findNext(pattern: RegExp, text: string, from: number): number {
  pattern.lastIndex = from;
  return pattern.exec(text)?.index ?? text.length;
}

function findClosingQuote(text: string, start: number, quote: string): number {
  for (let at = start; at < text.length; at++) {
    // YAML doubles a single quote to escape it.
    if (quote === "'" && text.startsWith("''", at)) at++;
    else if (text.startsWith(quote, at)) return at;
    // In JSON inside a JSON string, an escape has two backslashes, and may precede another escape.
    else if (quote === '\\"' && text.startsWith('\\\\\\', at)) at += 3;
    else if (text[at] === '\\') at++;
  }
  return text.length;
}

function findClosingBracket(text: string, start: number): number {
  for (let at = start, depth = 0; at < text.length; at++) {
    const character = text.charAt(at);
    if (character === '\\') at++;
    else if (character === '"') at = findClosingQuote(text, at + 1, '"');
    else if ('[{'.includes(character)) depth++;
    else if (']}'.includes(character) && --depth === 0) return at + 1;
  }
  return text.length;
}

/** Returns the end of the line at `start`, or of the last following line that is indented further. */
function findBlockEnd(text: string, start: number, indent: number): number {
  let end = findNext(/[\r\n]/g, text, start);
  for (;;) {
    const next = findNext(/\S/g, text, end);
    const gap = text.slice(end, next);
    const column = gap.length - 1 - Math.max(gap.lastIndexOf('\n'), gap.lastIndexOf('\r'));
    // YAML does not indent the items of a list.
    const isInside = column > indent || (column === indent && text.startsWith('- ', next));
    if (next === text.length || !isInside) return end;
    end = findNext(/[\r\n]/g, text, next);
  }
}

/** Returns the column of a name that starts its line, and otherwise `null`. */
function findIndent(text: string, at: number): number | null {
  const margin =
    (at <= marginLengthMax ? '\n' : '') + text.slice(Math.max(0, at - marginLengthMax), at);
  return /[\r\n]([ \t#-]*)(?:export )?["']?$/.exec(margin)?.[1]?.length ?? null;
}

type Field = {
  readonly name: string;
  readonly nameStart: number;
  readonly isNameQuoted: boolean;
  readonly valueStart: number;
};

/** Returns a field's value without its quotes. It is empty for a mapping whose own fields decide. */
function findValue(text: string, { name, nameStart, isNameQuoted, valueStart }: Field): Span {
  const until = (end: number): Span => ({ start: valueStart, end });
  const head = text.slice(valueStart, valueStart + marginLengthMax);
  const quote = /^(?:"""|\\"|["'`])/.exec(head)?.[0];
  if (quote !== undefined) {
    const start = valueStart + quote.length;
    return { start, end: findClosingQuote(text, start, quote) };
  }
  const isCollection = isCollectionName(name);
  if (/^\{\s*(?:\\?"|\w+:|\})/.test(head) && !isCollection) return until(valueStart);
  if (/^(?:\[\s*(?:\\?["'{]|\])|\{\s*(?:\\?"|\}))/.test(head))
    return until(findClosingBracket(text, valueStart));
  if (isNameQuoted && /^(?:true|false|null|-?\d+)\s*[,}]/.test(head))
    return until(findNext(/[\s,}]/g, text, valueStart));
  if (/[?&]/.test(text.charAt(nameStart - 1))) return until(findNext(/[\s&"]/g, text, valueStart));
  const indent = findIndent(text, nameStart);
  if (indent === null) return until(findNext(/[\r\n"]/g, text, valueStart));
  if (/^[\r\n]+[ \t-]*[\w.-]+:\s/.test(head) && !isCollection) return until(valueStart);
  return until(findBlockEnd(text, valueStart, indent));
}

export function findSecretFields(text: string): Span[] {
  const fieldStart = /(?<![\w.-])([\w.-]+)(\\?["'])?[ \t]*(?:=>|:=|=|:(?!\/\/))[ \t]*/g;
  const word = /\\?["']?([\w+/.-]*={0,2})/y;
  const lineBreak = /[\r\n]\s{0,80}(?="[^"\r\n]*"\s{0,80}[,}])/y;
  const readWord = (at: number): Span => {
    word.lastIndex = at;
    const length = word.exec(text)?.[1]?.length ?? 0;
    return { start: word.lastIndex - length, end: word.lastIndex };
  };
  const slice = ({ start, end }: Span): string => text.slice(start, end);
  const spans: Span[] = [];
  const kindByName = new Map<string, NameKind>();
  let announcedName = '';
  for (let match = fieldStart.exec(text); match !== null; match = fieldStart.exec(text)) {
    const [, key = '', nameQuote] = match;
    // JSON allows a line break before the value.
    lineBreak.lastIndex = fieldStart.lastIndex;
    const isOnNextLine = nameQuote !== undefined && lineBreak.test(text);
    const valueStart = isOnNextLine ? lineBreak.lastIndex : fieldStart.lastIndex;
    // Kubernetes and others write a variable as `name: DB_PASSWORD` and `value: ...`.
    const name = /^value$/i.test(key) ? announcedName : key;
    announcedName = /^(?:name|key)$/i.test(key) ? slice(readWord(valueStart)) : '';
    // In a URL, the name is a user or a host, and `findSecretPatterns` decides.
    if (text.endsWith('//', match.index)) continue;
    const kind = kindByName.get(name) ?? classifyName(name);
    kindByName.set(name, kind);
    if (kind === 'ambiguous' && looksRandom(slice(readWord(valueStart))))
      spans.push(readWord(valueStart));
    if (kind !== 'secret') continue;
    const value = findValue(text, {
      name,
      nameStart: match.index,
      isNameQuoted: nameQuote !== undefined,
      valueStart,
    });
    if (!isPlaceholder(slice(value))) spans.push(value);
    fieldStart.lastIndex = value.end;
  }
  return spans;
}

/** Finds the values of Kubernetes' variables and maps in protobuf, which a search may quote as text. */
export function findSecretEntries(text: string): Span[] {
  // The name is followed by the tag of field 2, and by a length of one or two bytes.
  const entries = text.matchAll(/(?<![\w.-])([\w.-]+)\x12\ufffd?.(?=([^\0-\x08\x0e-\x1f]+))/gs);
  return [...entries].flatMap(({ 0: entry, 1: name = '', 2: value = '', index }) => {
    const start = index + entry.length;
    return classifyName(name) === 'secret' ? [{ start, end: start + value.length }] : [];
  });
}
