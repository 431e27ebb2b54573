// What the parsers of all formats share: the limits, and the rules for keys and integers.
import { limits, truncateForMessage } from '../../base/index.ts';
import { DocumentError } from './document-error.ts';

/** Resolves in the next iteration of the event loop, or rejects to cancel the work. */
export type NextTurn = () => Promise<void>;

export const tooManyValues = `the document has more than ${limits.documentValuesMax} values; split it`;
export const tooDeep = `the document is nested more than ${limits.documentDepthMax} levels deep`;

/** Returns a `bigint` only for an integer that a number would round. */
export const toInteger = (value: bigint): number | bigint =>
  Number.isSafeInteger(Number(value)) ? Number(value) : value;

/** An assignment to `__proto__` would replace the prototype. */
export function defineKey(mapping: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== '__proto__') mapping[key] = value;
  else
    Object.defineProperty(mapping, key, {
      value,
      configurable: true,
      enumerable: true,
      writable: true,
    });
}

/** Checks the values of one document as a parser finds them. Offsets are positions in its text. */
export class ValueChecker {
  readonly #text: string;
  #valuesLeft: number = limits.documentValuesMax;

  constructor(text: string) {
    this.#text = text;
  }

  #lineAt(offset: number): number {
    return this.#text.slice(0, offset).split('\n').length;
  }

  createError(offset: number | null, reason: string): DocumentError {
    return new DocumentError(offset === null ? null : this.#lineAt(offset), reason);
  }

  /** `depth` is the number of lists and mappings around the value. @throws DocumentError */
  countValue(offset: number | null, depth: number): void {
    if (depth > limits.documentDepthMax) throw this.createError(offset, tooDeep);
    if (this.#valuesLeft-- < 0) throw this.createError(offset, tooManyValues);
  }

  /** Records a key among those of its mapping. @throws DocumentError */
  addKey(offsetByKey: Map<string, number>, key: string, offset: number): void {
    const earlier = offsetByKey.get(key);
    if (earlier === undefined) return void offsetByKey.set(key, offset);
    throw this.createError(
      offset,
      `the key ${JSON.stringify(truncateForMessage(key))} is already set on line ${this.#lineAt(earlier)}; remove one of them`,
    );
  }
}
