// Compares two versions of a document setting by setting, and hides the secrets of both.
import { limits, truncateForMessage } from '../../base/index.ts';
import { secretMask } from '../secrets/index.ts';
import { decodeDocument, formatOfDocument, parseDocument } from './document.ts';
import { DocumentError } from './document-error.ts';
import { findSecretSettings } from './secret-settings.ts';
import {
  formatSettingName,
  formatSettingValue,
  isMapping,
  listChildren,
  type SettingKey,
} from './settings.ts';

/** The values are JSON, and `null` where the setting does not exist. */
export type Difference = {
  readonly setting: string;
  readonly previous: string | null;
  readonly value: string | null;
  /** True if a value is a mask. */
  readonly isHidden: boolean;
};

/** Names are repeated for each setting below them, so a very long key is shortened. */
const shownKeyLengthMax = 200;
const outlinedMax = 3;

function isSame(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, i) => isSame(item, b[i]));
  if (isMapping(a) && isMapping(b)) {
    const keys = Object.keys(a);
    return (
      keys.length === Object.keys(b).length && keys.every((key) => isSame(a[key], getOwn(b, key)))
    );
  }
  if (listChildren(a) !== null || listChildren(b) !== null || typeof a !== typeof b) return false;
  return (
    Object.is(a, b) || (typeof a === 'object' && formatSettingValue(a) === formatSettingValue(b))
  );
}

const getOwn = (parent: object, key: string): unknown =>
  Object.hasOwn(parent, key) ? (parent as Record<string, unknown>)[key] : undefined;

/** `previous` is `null` for a new document. An empty list or mapping counts as a setting. */
export function listDifferences(path: string, previous: object | null, next: object): Difference[] {
  // By value, so that a secret stays hidden under a new name, or at its YAML anchor.
  const secrets = new Set([previous ?? {}, next].flatMap((one) => findSecretSettings(path, one)));
  const differences: Difference[] = [];
  const add = (keys: readonly SettingKey[], before: unknown, after: unknown): void => {
    const isHidden = secrets.has(before) || secrets.has(after);
    const show = (value: unknown): string | null => {
      if (value === undefined) return null;
      return isHidden ? secretMask : formatSettingValue(value);
    };
    const setting = formatSettingName(keys.map(shorten)) || '(document)';
    differences.push({ setting, previous: show(before), value: show(after), isHidden });
  };
  const compare = (keys: readonly SettingKey[], before: unknown, after: unknown): void => {
    if (Array.isArray(before) && Array.isArray(after)) return compareLists(keys, before, after);
    if (isMapping(before) && isMapping(after)) {
      for (const key of new Set([...Object.keys(before), ...Object.keys(after)]))
        compare([...keys, key], getOwn(before, key), getOwn(after, key));
      return;
    }
    const [removed, added] = [listChildren(before) ?? [], listChildren(after) ?? []];
    if (removed.length + added.length === 0)
      return isSame(before, after) ? undefined : add(keys, before, after);
    for (const [key, child] of removed) compare([...keys, key], child, undefined);
    if (removed.length === 0) compare(keys, before, undefined);
    for (const [key, child] of added) compare([...keys, key], undefined, child);
    if (added.length === 0) compare(keys, undefined, after);
  };
  /** The items after an inserted or removed one are not changes. */
  const compareLists = (keys: readonly SettingKey[], before: unknown[], after: unknown[]): void => {
    let [beforeEnd, afterEnd] = [before.length, after.length];
    if (beforeEnd !== afterEnd) {
      while (
        Math.min(beforeEnd, afterEnd) > 0 &&
        isSame(before[beforeEnd - 1], after[afterEnd - 1])
      )
        [beforeEnd, afterEnd] = [beforeEnd - 1, afterEnd - 1];
    }
    for (let i = 0; i < Math.max(beforeEnd, afterEnd); i++)
      compare(
        [...keys, i],
        i < beforeEnd ? before[i] : undefined,
        i < afterEnd ? after[i] : undefined,
      );
  };
  compare([], previous ?? (Array.isArray(next) ? [] : {}), next);
  return differences;
}

/**
 * Compares two bodies of a file, of which `null` is a missing one. Returns `null` unless they are
 * valid documents, and small enough to parse for a mere display.
 */
export async function compareDocuments(
  path: string,
  before: Uint8Array | null,
  after: Uint8Array | null,
): Promise<Difference[] | null> {
  const format = formatOfDocument(path);
  const bytes = Math.max(before?.length ?? 0, after?.length ?? 0);
  if (format === null || bytes > limits.documentComparedBytesMax) return null;
  try {
    const previous = before && (await parseDocument(format, decodeDocument(before)));
    const next = after && (await parseDocument(format, decodeDocument(after)));
    return listDifferences(path, previous, next ?? (Array.isArray(previous) ? [] : {}));
  } catch (error) {
    if (error instanceof DocumentError) return null;
    throw error;
  }
}

const shorten = (key: SettingKey): SettingKey =>
  typeof key === 'string' && key.length > shownKeyLengthMax
    ? `${key.slice(0, shownKeyLengthMax)}...`
    : key;

function describeDifference({ previous, value }: Difference): 'added' | 'changed' | 'removed' {
  if (previous === null) return 'added';
  return value === null ? 'removed' : 'changed';
}

/** Returns text such as "1 added, 2 changed". */
export function summariseDifferences(differences: readonly Difference[]): string {
  const words = differences.map(describeDifference);
  const counts = [...new Set(words)]
    .sort()
    .map((word) => `${words.filter((one) => one === word).length} ${word}`);
  return counts.join(', ') || 'no setting has changed';
}

/** Returns a line with "-" for each old value, and one with "+" for each new one. */
export const formatDifferences = (differences: readonly Difference[]): string[] =>
  differences.flatMap(({ previous, setting, value }) => [
    ...(previous === null ? [] : [`- ${setting}: ${previous}`]),
    ...(value === null ? [] : [`+ ${setting}: ${value}`]),
  ]);

/** Returns one short line, such as "changed db.port from 5432 to 6432, added debug: true". */
export function outlineDifferences(differences: readonly Difference[]): string {
  const shown = differences.slice(0, outlinedMax).map(({ isHidden, previous, setting, value }) => {
    if (value === null) return `removed ${setting}`;
    if (previous === null) return `added ${setting}: ${truncateForMessage(value)}`;
    if (isHidden) return `changed ${setting} ${secretMask}`;
    return `changed ${setting} from ${truncateForMessage(previous)} to ${truncateForMessage(value)}`;
  });
  const rest = differences.length - shown.length;
  return `${shown.join(', ')}${rest > 0 ? ` and ${rest} more` : ''}` || 'changed no setting';
}

/** The values are already JSON, in which a large integer keeps its digits. */
export function formatDifferenceAsJson(difference: Difference): string {
  const { isHidden, previous, setting, value } = difference;
  const fields = isHidden
    ? ['"hidden":true']
    : [previous && `"previous":${previous}`, value && `"value":${value}`].filter(Boolean);
  return `{"setting":${JSON.stringify(setting)},"change":"${describeDifference(difference)}",${fields.join(',')}}`;
}
