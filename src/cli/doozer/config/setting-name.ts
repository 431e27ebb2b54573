// Finds the setting that a name such as `db.port` or `hosts[0]` means in a document.
import { limits, quoteForShell, suggestName, truncateForMessage } from '../../../base/index.ts';
import type { Objection } from '../../../client/index.ts';
import {
  formatSettingName,
  getKeyNote,
  isMapping,
  type SettingKey,
} from '../../../core/documents/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';

/** Consecutive `bare` parts may form one key with dots. An `index` without text is a new last item. */
export type NamePart = { readonly kind: 'bare' | 'quoted' | 'index'; readonly text: string };

const quoted = /"(?:[^"\\]|\\.)*"|'[^']*'/.source;
const partPattern = new RegExp(
  `\\.?\\[(?<bracketed>${quoted}|[^\\]"']*)\\]|(?:^|\\.)(?<plain>${quoted}|(?:[^.[\\\\"']|\\\\.)(?:[^.[\\\\]|\\\\.)*)`,
  'sy',
);

/** @throws CliError */
export function parseSettingName(name: string): NamePart[] {
  const invalid = new CliError(
    `doozer: invalid setting ${JSON.stringify(truncateForMessage(name))}; write it like db.port, 'hosts[0]' or 'labels["a.b"]'`,
    status.usage,
  );
  const parts: NamePart[] = [];
  for (partPattern.lastIndex = 0; partPattern.lastIndex < name.length || parts.length === 0;) {
    const { bracketed, plain } = partPattern.exec(name)?.groups ?? {};
    const text = bracketed ?? plain;
    if (text === undefined || parts.length === limits.documentDepthMax) throw invalid;
    if (/^["']/.test(text)) parts.push({ kind: 'quoted', text: unquote(text, invalid) });
    else if (bracketed !== undefined)
      parts.push({ kind: /^\d*$/.test(text) ? 'index' : 'quoted', text });
    else if (text !== text.trim()) throw invalid;
    else
      parts.push({
        kind: text.includes('\\') ? 'quoted' : 'bare',
        text: text.replace(/\\(.)/gs, '$1'),
      });
  }
  return parts;
}

function unquote(text: string, invalid: CliError): string {
  try {
    return text.startsWith('"') ? (JSON.parse(text) as string) : text.slice(1, -1);
  } catch {
    throw invalid;
  }
}

/** The longest start of a name that exists. The setting itself exists if nothing is `missing`. */
export type FoundSetting = {
  readonly keys: readonly SettingKey[];
  readonly value: unknown;
  readonly missing: readonly NamePart[];
};

const toIndex = ({ kind, text }: NamePart): number | null =>
  kind !== 'quoted' && /^(?:0|[1-9]\d*)$/.test(text) ? Number(text) : null;

/**
 * Finds a setting by its spelling, or else by the value of a YAML key, as `2` finds `2.0`.
 *
 * @throws CliError if the name has several meanings.
 */
export function findSetting(
  document: object,
  parts: readonly NamePart[],
  mayBeValue = (_: NamePart): boolean => true,
): FoundSetting {
  const exact = searchDocument(document, parts, () => false);
  if (exact.missing.length === 0) return exact;
  return searchDocument(document, parts, mayBeValue);
}

function searchDocument(
  document: object,
  parts: readonly NamePart[],
  mayBeValue: (part: NamePart) => boolean,
): FoundSetting {
  let best: FoundSetting[] = [];
  const visit = (found: FoundSetting): void => {
    const { keys, missing, value } = found;
    const fewest = best[0]?.missing.length ?? Number.POSITIVE_INFINITY;
    if (missing.length < fewest) best = [found];
    else if (missing.length === fewest) best.push(found);
    const descend = (key: SettingKey, child: unknown, partCount: number): void =>
      visit({ keys: [...keys, key], value: child, missing: missing.slice(partCount) });
    const [first] = missing;
    if (first === undefined) return;
    if (Array.isArray(value)) {
      const index = toIndex(first) ?? value.length;
      if (index < value.length) descend(index, value[index], 1);
    } else if (isMapping(value) && (first.kind !== 'index' || first.text !== '')) {
      for (const [i, name] of listJoinedKeys(missing).entries())
        for (const key of findKeys(value, name, mayBeValue(first))) descend(key, value[key], i + 1);
    }
  };
  visit({ keys: [], value: document, missing: parts });
  const [first = { keys: [], value: document, missing: parts }, second] = best;
  if (second === undefined) return first;
  throw ambiguity(best.map(({ keys, missing }) => [...keys, ...missing.map(({ text }) => text)]));
}

function findKeys(mapping: object, name: string, mayBeValue: boolean): string[] {
  if (Object.hasOwn(mapping, name)) return [name];
  if (!mayBeValue) return [];
  return Object.keys(mapping).filter((key) => getKeyNote(mapping, key)?.valueName === name);
}

/** Returns `a`, `a.b` and `a.b.c` for the name `a.b.c`. */
function listJoinedKeys(parts: readonly NamePart[]): string[] {
  const end = parts.findIndex(({ kind }) => kind !== 'bare');
  const texts = parts.slice(0, end === -1 ? undefined : Math.max(1, end)).map(({ text }) => text);
  return texts.map((_, i) => texts.slice(0, i + 1).join('.'));
}

const ambiguity = (meanings: readonly (readonly SettingKey[])[]): CliError => {
  const forms = meanings.map((keys) =>
    quoteForShell(keys.map((key) => `[${JSON.stringify(key)}]`).join('')),
  );
  return new CliError(`Error: the name of the setting is ambiguous; write ${forms.join(' or ')}`);
};

/** Returns the keys at which to write the setting, which may be new. @throws CliError */
export function listKeysToSet({ keys, missing, value }: FoundSetting): SettingKey[] {
  const [first] = missing;
  if (first === undefined) return [...keys];
  const place = keys.length === 0 ? 'the document' : formatSettingName(keys);
  const toNewKey = (part: NamePart, i: number): SettingKey => {
    if (part.kind === 'index' && ['', '0'].includes(part.text)) return 0;
    if (part.kind === 'index') throw new CliError('Error: a new list starts with the item [0]');
    if (part.kind === 'quoted' || part.text !== '0') return part.text;
    const before = [...keys, ...missing.slice(0, i).map(({ text }) => text)];
    throw ambiguity([
      [...before, 0],
      [...before, '0'],
    ]);
  };
  const rest = missing.slice(1).map((part, i) => toNewKey(part, i + 1));
  if (value === null) return [...keys, toNewKey(first, 0), ...rest];
  if (Array.isArray(value)) {
    const isAppended = first.kind === 'index' && first.text === '';
    if (isAppended || toIndex(first) === value.length) return [...keys, value.length, ...rest];
    throw new CliError(
      `Error: ${place} is a list of length ${value.length}; name an item from 0 on, or add one with ${quoteForShell(`${formatSettingName(keys)}[]`)}`,
    );
  }
  if (!isMapping(value))
    throw new CliError(
      `Error: ${place} is a single value, so it cannot contain settings; remove it first`,
    );
  if (first.kind === 'index')
    throw new CliError(
      `Error: ${place} is a mapping, not a list; write a key in quotes, as in ["0"]`,
    );
  const names = first.kind === 'bare' ? first.text.split('/') : [];
  if (names.length > 1 && Object.hasOwn(value, names[0] ?? ''))
    throw ambiguity([
      [...keys, ...names, ...rest],
      [...keys, first.text, ...rest],
    ]);
  const joined = listJoinedKeys(missing);
  if (joined.length > 1 && Object.keys(value).some((key) => key.startsWith(`${first.text}.`))) {
    throw ambiguity([
      [...keys, joined.at(-1) ?? '', ...rest.slice(joined.length - 1)],
      [...keys, first.text, ...rest],
    ]);
  }
  return [...keys, first.text, ...rest];
}

/** Returns the end of a message about a missing setting, if it may be a typing error. */
function suggestSetting({ keys, missing: [first], value }: FoundSetting): string {
  if (first === undefined || !isMapping(value)) return '';
  const near = suggestName(
    first.text,
    Object.keys(value).filter((key) => key.length <= 64),
  );
  return near === null ? '' : `; did you mean ${formatSettingName([...keys, near])}?`;
}

export const noSuchSetting = (path: string, setting: string, found: FoundSetting): CliError =>
  new CliError(
    `Error: ${path} has no setting ${truncateForMessage(setting)}${suggestSetting(found)}`,
    status.not,
  );

/** Returns a doubt if the new setting at `keys` may be a typing error. Quotes show that it is meant. */
export function describeNewSetting(found: FoundSetting, keys: readonly SettingKey[]): Objection[] {
  const suggestion = found.missing[0]?.kind === 'bare' ? suggestSetting(found) : '';
  const reason = `${formatSettingName(keys)} is a new setting${suggestion}`;
  return suggestion === '' ? [] : [{ doubt: 'new-name', reason }];
}
