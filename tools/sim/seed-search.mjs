// Searches for a seed whose run fails because of a mutant.
import { batch } from './batch.mjs';

/** Returns the failure with the lowest seed in [from, end), or `null`. */
async function findFirstFailure({ from, end, ...options }) {
  let lowest = null;
  await batch({
    ...options,
    from,
    chunkSize: 10,
    stopAtFirst: true,
    runsLeft: (next) => (lowest === null ? end - next : 0),
    onResult: ({ failures: [first] }) => {
      if (first !== undefined && (lowest === null || first.seed < lowest.seed)) lowest = first;
    },
  });
  return lowest;
}

/**
 * Returns the first failure of the mutant in `mutantFile` with a seed in [from, end), or `null`. A seed
 * that also fails without the mutant does not count.
 */
export async function findCatchingSeed({ mutantFile, wanted, from, end, workers }) {
  for (let next = from; next < end;) {
    const failure = await findFirstFailure({ mutantFile, wanted, from: next, end, workers });
    if (failure === null) break;
    next = failure.seed + 1;
    const again = { wanted, from: failure.seed, end: next, workers: 1 };
    if ((await findFirstFailure(again)) === null) return failure;
  }
  return null;
}
