// What the text of a YAML document says about a key, and its parsed value does not.
import type { SettingKey } from './settings.ts';

export type KeyNote = {
  /** The key's name as a number or null, such as "9" for `09`, if that differs. */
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
