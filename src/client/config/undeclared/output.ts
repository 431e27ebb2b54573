import type { Part } from '../parts.ts';

/** The value that a schema has returned, seen from the parts of its input. */
export class Output<Value> {
  readonly value: Value;
  readonly #descriptions = new Map<Part, string>();
  readonly #strings = new Map<Part, ReadonlySet<string>>();
  /** Many files may share a place, whose description is then long. */
  readonly #differences = new WeakMap<Output<Value>, Map<Part, boolean>>();

  constructor(value: Value) {
    this.value = value;
  }

  /** Returns true if the part's current form is at its place, unchanged. */
  contains(part: Part): boolean {
    const input = part.toValue();
    return input !== undefined && isSame(part.findIn(this.value), input);
  }

  /** Returns true for a file that can only be text, and whose text is near its place under any key. */
  mentions(part: Part): boolean {
    if (part.readings?.length !== 1 || part.readings[0] !== part.text) return false;
    const place = this.locate(part);
    const listStrings = () => new Set(this.#describe(place).match(/"[^"\\]*(?:\\.[^"\\]*)*"/g));
    return cache(this.#strings, place, listStrings).has(JSON.stringify(part.text));
  }

  /** Returns true if `other` has another value at the part's place, as far as JSON can show that. */
  differs(other: Output<Value>, part: Part): boolean {
    const place = this.locate(part);
    const [own, others] = [place.findIn(this.value), place.findIn(other.value)];
    if (!isObject(own) || !isObject(others)) return !Object.is(own, others);
    const differences = this.#differences.getOrInsert(other, new Map<Part, boolean>());
    return cache(differences, place, () => this.#describe(place) !== describe(others));
  }

  /** Returns `part`, or its nearest ancestor that is in the value. A transformation may rename keys. */
  locate(part: Part): Part {
    let place = part;
    while (place.parent !== null && place.findIn(this.value) === undefined) place = place.parent;
    return place;
  }

  #describe(place: Part): string {
    return cache(this.#descriptions, place, () => describe(place.findIn(this.value)));
  }
}

function cache<Item>(items: Map<Part, Item>, place: Part, create: () => Item): Item {
  return items.getOrInsertComputed(place, create);
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

/** Compares a reading with what the schema made of it, which may have further keys. */
function isSame(output: unknown, reading: unknown): boolean {
  if (output === reading || !isObject(reading) || !isObject(output)) return output === reading;
  const entries = Object.entries(reading);
  // Otherwise every fallback would contain an empty list, or any of its own prefixes.
  if (entries.length === 0 || Array.isArray(reading))
    if (entries.length !== Object.keys(output).length) return false;
  return entries.every(([key, value]) => isSame(output[key], value));
}

function describe(value: unknown): string {
  if (!isObject(value)) return '';
  try {
    return JSON.stringify(value, (_, part: unknown) => {
      if (part instanceof Map || part instanceof Set) return [...part];
      return typeof part === 'bigint' || part instanceof RegExp ? String(part) : part;
    });
  } catch {
    return 'circular';
  }
}
