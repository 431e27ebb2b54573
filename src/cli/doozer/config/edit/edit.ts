// The contract of a format's editor, and the values that it prints.
import type { SettingKey } from '../../../../core/documents/index.ts';
import type { Splice } from './splices.ts';

export type Edit =
  | {
      readonly kind: 'set';
      readonly keys: readonly SettingKey[];
      readonly value: unknown;
      /** The spelling of a number or date. It is used only if the format reads it as `value`. */
      readonly literal?: string;
    }
  | { readonly kind: 'remove'; readonly keys: readonly SettingKey[] };

/** Says why a setting cannot be edited in place. It never quotes a value, which may be a secret. */
export class EditError extends Error {}

/** `text` ends with a line break. @throws EditError */
export type Editor = (
  text: string,
  edit: Edit,
) => {
  readonly splices: readonly Splice[];
  /** Hide the places whose value is meant to change with the setting, for the verification. */
  readonly masks?: readonly Splice[];
};

/** A value that is printed as given. */
export class Literal {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Wraps `value` in a new mapping or list for each key. */
export const nest = (keys: readonly SettingKey[], value: unknown): unknown =>
  keys.reduceRight((inner, key) => (typeof key === 'number' ? [inner] : { [key]: inner }), value);

/** Prints a finite number. A large one gets an exponent, or it would be read as an exact integer. */
export function printNumber(value: number): string {
  const text = Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
  // YAML 1.1 requires the point.
  return text.replace(/^(-?\d)e/, '$1.0e');
}

/** Matches characters other than tab and line feed that YAML or TOML allows only as an escape. */
export const unprintable = /[\0-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff\p{Cs}]/u;

/** Returns a string in double quotes, with escapes that all three formats understand. */
export const doubleQuote = (value: string): string =>
  JSON.stringify(value).replace(
    new RegExp(unprintable, 'gu'),
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
