/** The number of names that a warning lists. */
export const listedNamesMax = 10;

/** Lists the first few of `count` names. */
export function formatNames(names: readonly string[], count = names.length): string {
  const listed = names.slice(0, listedNamesMax);
  const more = count > listed.length ? ` and ${count - listed.length} more` : '';
  return `${listed.join(', ')}${more}`;
}

/** Retains the first few of any number of names, for a warning. */
export class NameSample {
  readonly #names: string[] = [];
  readonly #namesMax: number;
  #count = 0;

  constructor(namesMax = listedNamesMax) {
    this.#namesMax = namesMax;
  }

  add(name: string): this {
    if (++this.#count <= this.#namesMax) this.#names.push(name);
    return this;
  }

  format(): string {
    return formatNames(this.#names, this.#count);
  }
}
