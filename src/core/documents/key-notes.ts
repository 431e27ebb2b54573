// What the text of a YAML document says about a key, and its parsed value does not.
import { truncateForMessage } from '../../base/index.ts';
import { formatSettingName, listChildren, type SettingKey } from './settings.ts';

export type KeyNote = {
  /** The key's name as a number or null, such as "9" for `09`, if that differs. Release 0.7.0 used it. */
  readonly valueName: string | null;
  /** Whether the key's value is an anchor or contains one, so that it may be read under another name. */
  readonly anchor: 'own' | 'inner' | null;
};

const notesByMapping = new WeakMap<object, Map<SettingKey, KeyNote>>();

export function addKeyNote(mapping: object, key: string, note: KeyNote | undefined): void {
  if (note === undefined || (note.valueName ?? note.anchor) === null) return;
  const notes = notesByMapping.get(mapping) ?? new Map<SettingKey, KeyNote>();
  notesByMapping.set(mapping, notes.set(key, note));
}

/** `mapping` must be part of a result of `parseDocument`. A copy has no notes. */
export const getKeyNote = (mapping: unknown, key: SettingKey): KeyNote | undefined =>
  notesByMapping.get(mapping as object)?.get(key);

const listedKeysMax = 5;

/** Returns one warning about the keys that have two readings, or `null`. */
export function describeAmbiguousKeys(document: object): string | null {
  const readings = new Map<SettingKey, string>();
  const visit = (keys: readonly SettingKey[], value: unknown): void => {
    for (const [key, child] of listChildren(value) ?? []) {
      const valueName = getKeyNote(value, key)?.valueName ?? null;
      if (valueName !== null && !readings.has(key)) {
        const [name, own, other] = [formatSettingName([...keys, key]), String(key), valueName].map(
          (text) => truncateForMessage(text),
        );
        readings.set(key, `${name} is read as "${own}", not "${other}"`);
      }
      if (typeof child === 'object') visit([...keys, key], child);
    }
  };
  visit([], document);
  if (readings.size === 0) return null;
  const listed = [...readings.values()].slice(0, listedKeysMax);
  if (readings.size > listed.length) listed.push(`and ${readings.size - listed.length} more`);
  return `the unquoted key ${listed.join('; ')}. Release 0.7.0 uses the second name; write the one that your programs look up, in quotes`;
}
