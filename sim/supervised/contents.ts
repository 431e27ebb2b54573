/** A program's data: a chain of orders, of which each copy has a prefix or a branch. */
export type Contents = {
  readonly previous: Contents | null;
  readonly count: number;
  /** The time that programs have run to produce this data, which measures a loss. */
  readonly workMs: number;
  /** False for the remains of an interrupted load. */
  readonly isWhole: boolean;
};

export const noContents: Contents = { previous: null, count: 0, workMs: 0, isWhole: true };
export const tornContents: Contents = { ...noContents, isWhole: false };

export const addOrder = (previous: Contents, ms: number): Contents => ({
  previous,
  count: previous.count + 1,
  workMs: previous.workMs + ms,
  isWhole: previous.isWhole,
});

/** Returns the longest prefix that both have. */
export function commonPrefix(one: Contents, other: Contents): Contents {
  let [a, b]: (Contents | null)[] = [one, other];
  while (a && b && a !== b) {
    if (a.count >= b.count) a = a.previous;
    else b = b.previous;
  }
  return a && b ? a : noContents;
}

export const contains = (one: Contents, other: Contents): boolean =>
  commonPrefix(one, other) === other;
