// Finds the values of secret fields in JSON, YAML, .env and similar text. It does not parse the text,
// which may be invalid, truncated or quoted inside another format. Where the end of a value is in doubt,
// it takes the later one.
import { classifyName, isPlaceholder, looksRandom, type NameKind, secretStems } from './names.ts';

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
  readonly nameStart: number;
  readonly isNameQuoted: boolean;
  readonly valueStart: number;
};

/** Matches a sticky pattern at `at`. */
function execAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

/** Returns a field's value without its quotes, and with everything that is nested in it. */
function findValue(text: string, { nameStart, isNameQuoted, valueStart }: Field): Span {
  const until = (end: number): Span => ({ start: valueStart, end });
  const head = text.slice(valueStart, valueStart + marginLengthMax);
  const quote = /^(?:"""|\\"|["'`])/.exec(head)?.[0];
  if (quote !== undefined) {
    const start = valueStart + quote.length;
    const end = findClosingQuote(text, start, quote);
    // A shell joins the quoted text with whatever follows it directly.
    const isEnd = /^(?:[\s,;)\]}]|$)/.test(text.charAt(end + quote.length));
    return { start, end: isEnd ? end : findNext(/[\r\n]/g, text, end) };
  }
  if (/^(?:\[\s*(?:\\?["'{]|\])|\{(?:\s|\\?["']|\}|[\w.-]+\s*[:=]))/.test(head))
    return until(findClosingBracket(text, valueStart));
  if (isNameQuoted && /^(?:true|false|null|-?\d+)\s*[,}]/.test(head))
    return until(findNext(/[\s,}]/g, text, valueStart));
  if (/[?&]/.test(text.charAt(nameStart - 1))) return until(findNext(/[\s&"]/g, text, valueStart));
  const indent = findIndent(text, nameStart);
  if (indent === null) return until(findNext(/[\r\n"]/g, text, valueStart));
  return until(findBlockEnd(text, valueStart, indent));
}

/** Returns the word at `at`, without a quote before it. */
function findWord(text: string, at: number): Span {
  const word = /\\?["']?([\w+/.-]*={0,2})/y;
  word.lastIndex = at;
  const length = word.exec(text)?.[1]?.length ?? 0;
  return { start: word.lastIndex - length, end: word.lastIndex };
}

/** Returns true if the name at `at` is the first of a JSON object or of an item of a YAML list. */
const startsItem = (text: string, at: number): boolean =>
  /[{-][\s\\"']*$/.test(text.slice(Math.max(0, at - marginLengthMax), at));

/** Only names with these stems can be secret, or belong to a pair of `name` and `value`. */
const relevantName = new RegExp(`${secretStems.source}|^(?:name|value)$`, 'i');
/** The end of a name, as in `"a":` or `user[a]=`. JSON allows a line break before the value. */
const assignment =
  /(\\?["'])?(?:\]|%5D)?[ \t]*(?:=>|:=|=|:(?!\/\/))[ \t]*(?:[\r\n]\s{0,80}(?=\{|"[^"\r\n]*"\s{0,80}[,}]))?/y;
/** The gap between an option and its value, on a command line or in a list of arguments. */
const argumentGap = /(\\?["'])?(?:,\s*|\s+- |[ \t]+)(?!\\?["']?--|\s|$)/y;

export function findSecretFields(text: string): Span[] {
  const slice = ({ start, end }: Span): string => text.slice(start, end);
  const spans: Span[] = [];
  const kindByName = new Map<string, NameKind>();
  const classify = (name: string): NameKind => {
    const kind = kindByName.get(name) ?? classifyName(name);
    kindByName.set(name, kind);
    return kind;
  };
  /** Records a field's value if it is a secret, and returns the position at which to continue. */
  const addValue = (within: string, kind: NameKind, field: Field): number => {
    if (kind === 'harmless') return field.valueStart;
    const value = kind === 'secret' ? findValue(within, field) : findWord(within, field.valueStart);
    if (kind === 'secret' ? !isPlaceholder(slice(value)) : looksRandom(slice(value)))
      spans.push(value);
    return kind === 'secret' ? value.end : field.valueStart;
  };
  // Kubernetes and others write a variable as `name: DB_PASSWORD` and `value: ...`, in either order.
  let announcedKind: NameKind = 'harmless';
  let lastValue: Field | null = null;
  const names = /[\w.-]{3,}/g;
  for (let match = names.exec(text); match !== null; match = names.exec(text)) {
    const { 0: name, index: nameStart } = match;
    // In a URL, the name is a user or a host, and `findSecretPatterns` decides.
    if (!relevantName.test(name) || text.endsWith('//', nameStart)) continue;
    const gap =
      execAt(assignment, text, names.lastIndex) ??
      (name.startsWith('-') ? execAt(argumentGap, text, names.lastIndex) : null);
    if (gap === null) continue;
    const valueStart = gap.index + gap[0].length;
    const field = { nameStart, isNameQuoted: gap[1] !== undefined, valueStart };
    const isValue = /^value$/i.test(name);
    if (isValue && startsItem(text, nameStart)) announcedKind = 'harmless';
    if (isValue) lastValue = announcedKind === 'harmless' ? field : null;
    else if (/^(?:name|key)$/i.test(name)) {
      announcedKind = classify(slice(findWord(text, valueStart)));
      if (lastValue !== null && announcedKind !== 'harmless' && !startsItem(text, nameStart))
        addValue(text.slice(0, nameStart), announcedKind, lastValue);
      lastValue = null;
    }
    names.lastIndex = addValue(text, isValue ? announcedKind : classify(name), field);
    if (isValue) announcedKind = 'harmless';
  }
  return spans;
}

/** Finds the contents of TOML and INI sections such as `[secrets]`. */
export function findSecretSections(text: string): Span[] {
  const headers = [...text.matchAll(/^[ \t]*\[\[?([\w. "-]+)\]\]?[ \t]*(?:[#;].*)?$/gm)];
  return headers.flatMap(({ 0: header, 1: name = '', index }, i) => {
    if (classifyName(name) !== 'secret') return [];
    const contents = text.slice(index + header.length, headers[i + 1]?.index);
    const end = index + header.length + contents.trimEnd().length;
    const length = contents.trim().length;
    return length === 0 ? [] : [{ start: end - length, end }];
  });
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
