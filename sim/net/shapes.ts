import { createPrng } from '../../src/base/index.ts';

/** The directions that a partition blocks, as address pairs. */
export type PartitionShape = readonly (readonly [from: string, to: string])[];

/** The directions blocked between two sides: both, only into the first side, or only out of it. */
export type Direction = 'both' | 'in' | 'out';

/** Returns true if the nodes at positions `i` and `j` (`i < j`) of `count` nodes stay connected. */
type PartitionPattern = (i: number, j: number, count: number) => boolean;

export const partitionPatterns = {
  /** The first node is isolated. */
  isolation: (i) => i > 0,
  halves: (i, j, count) => i < count >> 1 === j < count >> 1,
  /** Two halves that are connected only through the first node. */
  bridge: (i, j, count) => i === 0 || i <= count >> 1 === j <= count >> 1,
  /** Each node reaches only its neighbours in the list. */
  chain: (i, j) => j - i === 1,
  /** Each node reaches a different majority: its neighbours in a ring. */
  ring: (i, j, count) => Math.min(j - i, count - (j - i)) <= Math.ceil((count >> 1) / 2),
} as const satisfies Readonly<Record<string, PartitionPattern>>;

/** Blocks every pair that the pattern does not connect. */
export const buildPartition = (
  addresses: readonly string[],
  isConnected: PartitionPattern,
  direction: Direction = 'both',
): PartitionShape =>
  addresses.flatMap((a, i) =>
    addresses.flatMap((b, j) => {
      if (i >= j || isConnected(i, j, addresses.length)) return [];
      if (direction === 'both') return [[a, b] as const, [b, a] as const];
      return [direction === 'out' ? ([a, b] as const) : ([b, a] as const)];
    }),
  );

/** Blocks traffic between `side` and the other addresses. */
export function splitPartition(
  addresses: readonly string[],
  side: readonly string[],
  direction: Direction = 'both',
): PartitionShape {
  const others = addresses.filter((address) => !side.includes(address));
  const count = side.length;
  return buildPartition([...side, ...others], (i, j) => i < count === j < count, direction);
}

/**
 * Draws a partition of `addresses`, centred on `first`. The same `choice` gives the same partition.
 */
export function drawPartition(
  addresses: readonly string[],
  choice: number,
  first: string,
): PartitionShape {
  const { below } = createPrng(choice);
  const direction = (['both', 'both', 'in', 'out'] as const)[below(4)];
  const rest = addresses.filter((address) => address !== first);
  const order = [first];
  while (rest.length > 0) order.push(...rest.splice(below(rest.length), 1));
  const kinds = Object.values(partitionPatterns);
  const kind = kinds[below(kinds.length + 1)];
  if (kind === undefined) {
    const side = order.slice(0, 1 + below(Math.max(1, order.length - 1)));
    return splitPartition(order, side, direction);
  }
  // A ring of three nodes is fully connected, so use a chain instead.
  return buildPartition(
    order,
    kind === partitionPatterns.ring && order.length < 4 ? partitionPatterns.chain : kind,
    direction,
  );
}
