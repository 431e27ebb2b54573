// Splits a change of many files into transactions, and reports a failure between two of them.
import { limits } from '../../base/index.ts';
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
  const batches = [];
  let [operations, bytes] = [0, 0];
  for (const file of files) {
    const paths = listPaths(file);
    const fileBytes = getBodyBytes(file) + paths.join('').length;
    const last = batches.at(-1);
    operations += paths.length;
    bytes += fileBytes;
    if (
      last !== undefined &&
      operations <= limits.transactionOperationsMax &&
      bytes <= limits.transactionBytesMax
    ) {
      last.files.push(file);
    } else {
      batches.push({ files: [file], isTooLarge: fileBytes > limits.transactionBytesMax });
      [operations, bytes] = [paths.length, fileBytes];
    }
  }
  return batches;
}

/** Adds what the earlier transactions have done to the error of a later one. */
export function toPartialFailure(error: unknown, progress: string) {
  if (!(error instanceof RequestError)) return error;
  const outcome = error.outcome === 'unknown' ? 'unknown' : 'partial';
  return new RequestError(outcome, `${progress}, and then stopped: ${error.message}`);
}
