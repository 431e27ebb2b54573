// The operator's latest request. It is stored in the run directory, so that a successor sees it.
import { parseRecord } from '../../base/index.ts';
import type { RunOrder, StopOptions } from '../run-state/index.ts';
import type { RunDirectory } from './run-directory.ts';

export const defaultStopOptions: StopOptions = { stopMs: null, isForced: false };

export function readOrder(run: RunDirectory): RunOrder {
  const order = run.readFirstLine('order');
  return order === 'stop' || order === 'restart' ? order : 'run';
}

export function readStopOptions(run: RunDirectory): StopOptions {
  const { isForced, stopMs } = parseRecord(run.readFirstLine('stop') ?? '') ?? {};
  return { stopMs: typeof stopMs === 'number' ? stopMs : null, isForced: isForced === true };
}

/** The options have a file of their own, because supervisors compare the whole order. */
export function writeOrder(
  run: RunDirectory,
  order: RunOrder,
  options = defaultStopOptions,
): boolean {
  run.writeFirstLine('stop', JSON.stringify(order === 'stop' ? options : defaultStopOptions));
  return run.writeFirstLine('order', order);
}
