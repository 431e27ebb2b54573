// Splits a change of many files into transactions, and reports a failure between two of them.
import { limits, TransactionSplitter } from '../../base/index.ts';
import { RequestError } from '../api.ts';
import { getBodyBytes } from '../stored.ts';

/**
 * `listPaths` returns the path of each compare and operation for a file. A batch that is too large
 * has one file.
 */
export function splitIntoBatches<T extends { bodyBase64: string }>(
  files: readonly T[],
  listPaths: (file: T) => string[],
): { files: T[]; isTooLarge: boolean }[] {
  const measure = (file: T) => {
    const paths = listPaths(file);
    return { operationCount: paths.length, bytes: getBodyBytes(file) + paths.join('').length };
  };
  const isTooLarge = (file: T) => measure(file).bytes > limits.transactionBytesMax;
  const splitter = new TransactionSplitter<T>();
  return [...files.map((file) => splitter.add(file, measure(file))), splitter.takeBatch()]
    .filter((batch) => batch.length > 0)
    .map((batch) => ({ files: batch, isTooLarge: batch.some(isTooLarge) }));
}

/** Adds what the earlier transactions have done to the error of a later one. */
export function toPartialFailure(error: unknown, progress: string) {
  if (!(error instanceof RequestError)) return error;
  const outcome = error.outcome === 'unknown' ? 'unknown' : 'partial';
  return new RequestError(outcome, `${progress}, and then stopped: ${error.message}`);
}
