// Parses many entries without blocking the program, and without waiting for ever for a schema.
import { errorMessage, limits } from '../../base/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import { Progress } from './progress.ts';
import { InvalidValueError } from './schema.ts';
import type { Entry, ParseEntry } from './subject.ts';
import type { NextTurn } from './turns.ts';

export type Outcome<Value> =
  | { readonly entry: Entry; readonly value: Value; readonly error?: undefined }
  | {
      readonly entry: Entry;
      readonly error: Error;
      /** The real outcome, if the error only says that the schema has not finished. */
      readonly late?: Promise<Outcome<Value>>;
    };

export type Scheduler = { readonly clock: Clock; readonly nextTurn: NextTurn };

/** The entries that are validated together, in one iteration of the event loop. */
const chunkEntriesMax = 128;
const chunkBytesMax = 16 * 1024;
/** The asynchronous validations of one change that run at once, apart from stalled ones. */
const runningMax = 128;

export const toError = (cause: unknown): Error =>
  cause instanceof Error ? cause : new Error(errorMessage(cause), { cause });

/**
 * Rejects only if the updates end. An entry whose schema stalls gets an error and a `late` outcome. That happens
 * sooner if `isUrgent`, which gets the number of valid entries so far, returns true.
 */
export async function validateAll<Value>(
  { clock, nextTurn }: Scheduler,
  entries: readonly Entry[],
  parse: ParseEntry<Value>,
  isUrgent: (validCount: number) => boolean = () => false,
): Promise<Outcome<Value>[]> {
  const progress = new Progress(clock, nextTurn);
  const outcomes = new Map<Entry, Outcome<Value>>();
  const results: { readonly entry: Entry; readonly late: Promise<Outcome<Value>> }[] = [];
  const running = new Set<Entry>();
  let [chunkCount, chunkBytes, validCount] = [0, 0, 0];
  const hasSlot = (): boolean => running.size < runningMax;
  const record = (outcome: Outcome<Value>): Outcome<Value> => {
    outcomes.set(outcome.entry, outcome);
    running.delete(outcome.entry);
    if (outcome.error === undefined) validCount++;
    progress.record();
    return outcome;
  };
  for (const entry of entries) {
    if (chunkCount === chunkEntriesMax || chunkBytes >= chunkBytesMax) {
      [chunkCount, chunkBytes] = [0, 0];
      await nextTurn();
      // Otherwise each iteration of the event loop would parse a part of every large document.
      await progress.waitUntilIdle();
    }
    if (!hasSlot() && !(await progress.waitUntil(hasSlot, () => limits.configStartStallMs)))
      running.clear();
    running.add(entry);
    const late = parse(entry, progress.nextTurn).then(
      (value) => record({ entry, value }),
      (cause: unknown) => record({ entry, error: toError(cause) }),
    );
    results.push({ entry, late });
    chunkCount++;
    for (const { body } of entry.files) chunkBytes += body.length;
  }
  const getStallMs = (): number =>
    isUrgent(validCount) ? limits.configStartStallMs : limits.configValidationStallMs;
  await progress.waitUntil(() => outcomes.size === entries.length, getStallMs);
  const message = `the schema has not finished after ${getStallMs() / 1000} s; check its asynchronous steps`;
  return results.map(
    ({ entry, late }) =>
      outcomes.get(entry) ?? {
        entry,
        error: new InvalidValueError([{ path: entry.path, message }]),
        late,
      },
  );
}
