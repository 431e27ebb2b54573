// Walks a directory along the declared types, and leaves each part only the forms that have them.
import { type DeclaredTypes, hasFallback, isUndeclared, type Option } from '../declared-types.ts';
import type { Schema } from '../schema.ts';
import { type NextTurn, paceTurns } from '../turns.ts';
import type { Part, Shape } from './parts.ts';

/** How badly a part fits a type. The fields are in the order of their weight. */
type Misfit = { invalidCount: number; unnamedCount: number; inventedCount: number };

type Place = {
  /** The types that the chosen options of the unions above give this part. */
  readonly options: readonly Option[];
  /** The types that other fitting options give it, in case the schema rejects the chosen ones. */
  readonly alternatives: readonly Option[];
  readonly isRequired: boolean;
};

/** A part whose type has a fallback, and its schema without that. */
export type Caught = { readonly part: Part; readonly schema: Schema };

/** Returns the parts with a fallback, the inner ones first. */
export async function convert(
  root: Part,
  types: DeclaredTypes,
  nextTurn: NextTurn,
): Promise<Caught[]> {
  const conversion = new Conversion(types, nextTurn);
  await conversion.visit(root, {
    options: types.listOptions(types.root),
    alternatives: [],
    isRequired: true,
  });
  return conversion.caught;
}

class Conversion {
  readonly caught: Caught[] = [];
  readonly #types: DeclaredTypes;
  readonly #step: NextTurn;
  /** Without this, nested unions would take exponential time. */
  readonly #misfits = new Map<Option, Map<Part, Misfit>>();

  constructor(types: DeclaredTypes, nextTurn: NextTurn) {
    this.#types = types;
    this.#step = paceTurns(nextTurn);
  }

  async visit(part: Part, place: Place): Promise<void> {
    await this.#step();
    const all = [...place.options, ...place.alternatives];
    if (part.readings !== null) {
      convertFile(part, part.readings, place);
      const [first] = part.readings;
      // A reading for another option of a union, or for an optional key, never reaches the fallback.
      const option = place.options.find((one) => hasType(first, one));
      if (option !== undefined && part.readings.length > 1) this.#recordFallback(part, option);
    } else if (all.every(isUndeclared)) keepAsText(part, all.length > 0);
    else await this.#convertDirectory(part, place);
  }

  async #convertDirectory(directory: Part, place: Place): Promise<void> {
    const chosen = [
      ...(await this.#choose(directory, place.options)),
      ...(await this.#choose(directory, place.alternatives)),
    ];
    const [best, ...others] = new Set(chosen);
    if (best === undefined) {
      keepAsText(directory, place.options.some(isUndeclared));
      return;
    }
    directory.shapes = [...new Set(chosen.flatMap((one) => this.#listShapes(directory, one)))];
    const required = new Set(best.required);
    for (const child of directory.children.values()) {
      if (chosen.some((option) => toKey(child, option) !== child.name)) child.unescape();
      await this.visit(child, {
        options: this.#listMemberOptions(best, child),
        alternatives: [...new Set(others.flatMap((one) => this.#listMemberOptions(one, child)))],
        isRequired: required.has(toKey(child, best)) && others.length === 0,
      });
    }
    this.#addMissingKeys(directory, best, []);
    this.#recordFallback(directory, best);
  }

  #recordFallback(part: Part, { caughtIndex }: Option): void {
    const schema = caughtIndex === null ? undefined : this.#types.caught[caughtIndex];
    if (schema !== undefined) this.caught.push({ part, schema });
  }

  /** An empty list or object stores no file, so a required one that is missing is empty. */
  #addMissingKeys(directory: Part, option: Option, above: readonly Option[]): void {
    for (const key of listMissingKeys(directory, option.required)) {
      const options = this.#listOptionsAt(option, key);
      if (options.some(mayBeMissing)) continue;
      const empty = this.#findEmpty(options, above) ?? options.find(isContainer);
      if (empty === undefined || above.includes(empty)) continue;
      const child = directory.addChild(key, null);
      const types = new Set([empty, ...options.filter(isContainer)].map(({ type }) => type));
      child.shapes = [...types].map((type) => (type === 'array' ? 'list' : 'object'));
      this.#addMissingKeys(child, empty, [...above, empty]);
    }
  }

  /** Returns an option whose value may store no file. */
  #findEmpty(options: readonly Option[], above: readonly Option[] = []): Option | undefined {
    const mayBeEmpty = (option: Option): boolean =>
      option.type === 'object' &&
      !above.includes(option) &&
      option.required.every((key) => {
        const members = this.#listOptionsAt(option, key);
        return members.some(mayBeMissing) || this.#findEmpty(members, [...above, option]);
      });
    return (
      options.find(mayBeEmpty) ??
      options.find(({ needsItems, type }) => type === 'array' && !needsItems)
    );
  }

  #listShapes({ shapes }: Part, option: Option): Shape[] {
    // ArkType's `object` includes lists.
    if (option.type === 'object' && option.members.size === 0 && option.rest === null)
      return shapes.filter((shape) => shape !== 'listWithoutGaps');
    if (option.type !== 'array') return option.type === 'object' ? ['object'] : [];
    const items = option.rest === null ? [] : this.#types.listOptions(option.rest);
    const mayHaveGaps =
      !this.#types.showsOptionalItems || items.some((one) => one.isOptional || isUndeclared(one));
    // The position of an item in a tuple is its meaning.
    if (option.members.size > 0) return shapes.filter((shape) => shape === 'list');
    if (!mayHaveGaps && shapes.includes('listWithoutGaps')) return ['listWithoutGaps'];
    return shapes.filter((shape) => shape !== 'object');
  }

  /** Returns the options that have the fewest invalid parts, with the best first. */
  async #choose(directory: Part, options: readonly Option[]): Promise<Option[]> {
    const isListFirst = directory.shapes[0] === 'list';
    const shaped = options
      .filter((option) => this.#listShapes(directory, option).length > 0)
      .sort(
        (a, b) =>
          (Number(a.type === 'array') - Number(b.type === 'array')) * (isListFirst ? -1 : 1),
      );
    if (shaped.length < 2) return shaped;
    const matching = shaped.filter((option) => this.#matchesConstants(directory, option));
    if (matching.length === 1) return matching;
    const all: (Misfit & { option: Option })[] = [];
    for (const option of matching.length > 0 ? matching : shaped)
      all.push({ ...(await this.#measure(directory, option)), option });
    const unnamedMin = all.reduce((min, one) => Math.min(min, one.unnamedCount), Infinity);
    const namesAny = (option: Option): boolean =>
      directory.children.size === 0 ||
      [...directory.children.values()].some(
        (child) => this.#listMemberOptions(option, child).length > 0,
      );
    // Otherwise an option that needs only an empty list would hide every mistake in the others.
    const ranked = all.filter(
      (one) => one.inventedCount === 0 || (one.unnamedCount === unnamedMin && namesAny(one.option)),
    );
    ranked.sort(
      (a, b) =>
        a.invalidCount - b.invalidCount ||
        a.unnamedCount - b.unnamedCount ||
        a.inventedCount - b.inventedCount,
    );
    return ranked
      .filter(({ invalidCount }) => invalidCount === ranked[0]?.invalidCount)
      .map(({ option }) => option);
  }

  #matchesConstants(directory: Part, option: Option): boolean {
    return [...option.members.keys()].every((key) => {
      const options = this.#listOptionsAt(option, key);
      const readings = directory.children.get(key)?.readings;
      if (!readings || options.some((one) => one.constants === null || hasFallback(one)))
        return true;
      return selectReadings(readings, options, option.required.includes(key)).length > 0;
    });
  }

  async #measure(directory: Part, option: Option): Promise<Misfit> {
    const misfits = this.#misfits.get(option) ?? new Map<Part, Misfit>();
    const known = misfits.get(directory);
    if (known !== undefined) return known;
    const sum = { invalidCount: 0, unnamedCount: 0, inventedCount: 0 };
    this.#misfits.set(option, misfits.set(directory, sum));
    const required = new Set(option.required);
    for (const child of directory.children.values()) {
      await this.#step();
      const options = this.#listMemberOptions(option, child);
      if (options.length === 0) sum.unnamedCount++;
      else if (options.some(mayBeMissing)) continue;
      else if (child.readings !== null) {
        const isRequired = required.has(toKey(child, option));
        if (selectReadings(child.readings, options, isRequired).length === 0) sum.invalidCount++;
      } else {
        const [best] = await this.#choose(child, options);
        const below = best && (await this.#measure(child, best));
        sum.invalidCount += below?.invalidCount ?? 1;
        sum.unnamedCount += below?.unnamedCount ?? 0;
        sum.inventedCount += below?.inventedCount ?? 0;
      }
    }
    for (const key of listMissingKeys(directory, option.required)) {
      const options = this.#listOptionsAt(option, key);
      if (options.some(hasFallback)) continue;
      if (this.#findEmpty(options) !== undefined) sum.inventedCount++;
      else sum.invalidCount++;
    }
    return sum;
  }

  #listMemberOptions(option: Option, child: Part): readonly Option[] {
    return this.#listOptionsAt(option, toKey(child, option));
  }

  #listOptionsAt({ members, rest }: Option, key: string): readonly Option[] {
    const node = members.get(key) ?? rest;
    return node === null ? [] : this.#types.listOptions(node);
  }
}

const isContainer = ({ type }: Option): boolean => type === 'object' || type === 'array';

const mayBeMissing = (option: Option): boolean => hasFallback(option) || isUndeclared(option);

/** Returns the stored name, unless the option names only the key from which it was escaped. */
const toKey = ({ name, unescapedName }: Part, { members }: Option): string =>
  unescapedName !== null && !members.has(name) && members.has(unescapedName) ? unescapedName : name;

const listMissingKeys = (directory: Part, keys: readonly string[]): string[] =>
  [...new Set(keys)].filter(
    (key) => !directory.children.has(key) && !directory.escapedChildren?.has(key),
  );

/** Leaves each file only its text, and each directory only the shape that its names suggest. */
function keepAsText(top: Part, isUntyped: boolean): void {
  for (const part of top.listDescendants([top])) {
    if (part.readings === null) part.shapes = part.shapes.slice(0, 1);
    else if (part.text !== null) {
      part.readings = [part.text];
      part.isUntyped = isUntyped;
    }
  }
}

function convertFile(file: Part, readings: readonly unknown[], place: Place): void {
  const all = [...place.options, ...place.alternatives];
  const takesAny = (type: string): boolean =>
    all.some((option) => option.type === type && option.constants === null);
  const isNumber = readings.some((reading) => typeof reading === 'number') && takesAny('number');
  const isNamed =
    all.some(({ constants }) => file.text !== null && constants?.has(file.text)) &&
    place.alternatives.length === 0;
  const isString = file.text !== 'null' && takesAny('string');
  const allowed = readings.filter((reading) => {
    // Otherwise a 0 that breaks a rule for numbers would become `false`.
    if (typeof reading === 'boolean') return !isNumber && !isNamed;
    // Otherwise an empty password that breaks a rule for strings would select the default.
    return !isString || (reading !== null && reading !== undefined);
  });
  const selected = new Set([
    ...selectReadings(allowed, place.options, place.isRequired),
    ...selectReadings(allowed, place.alternatives, place.isRequired),
  ]);
  if (selected.size === 0) {
    keepAsText(file, all.some(isUndeclared));
    return;
  }
  if (file.text !== null && all.some(isUndeclared)) selected.add(file.text);
  file.readings = [...selected];
}

/** Returns the readings that have the declared type of an option, in their own order. */
function selectReadings(
  readings: readonly unknown[],
  options: readonly Option[],
  isRequired: boolean,
): unknown[] {
  const coercesText = options.some(
    (option) => option.isCoerced && !readings.some((reading) => hasType(reading, option)),
  );
  return readings.filter((reading) =>
    reading === undefined && !isRequired
      ? !options.every(isUndeclared)
      : (coercesText && typeof reading === 'string') ||
        options.some((option) => hasType(reading, option)),
  );
}

function hasType(reading: unknown, { constants, type }: Option): boolean {
  if (constants !== null) return constants.has(reading);
  return type === (reading === null ? 'null' : Array.isArray(reading) ? 'array' : typeof reading);
}
