import type { Prng } from '../src/base/index.ts';

/** The relative probability of each name. */
export type Weights<Name extends string> = Readonly<Partial<Record<Name, number>>>;

/** The union of the keys of several tables. */
export type NamesOf<Table> = Table extends unknown ? keyof Table : never;

/** Draws one name from the tables, by weight. */
export function drawWeighted<Name extends string>(
  tables: readonly Weights<Name>[],
  { below }: Prng,
): Name {
  const weights = tables.flatMap((table) => Object.entries(table) as [Name, number][]);
  let left = below(weights.reduce((sum, [, weight]) => sum + weight, 0));
  for (const [name, weight] of weights) {
    left -= weight;
    if (left < 0) return name;
  }
  throw new TypeError('cannot draw from empty weight tables');
}
