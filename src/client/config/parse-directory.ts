// Turns the files of a directory into the object that a schema expects. Files have no types, and a
// Standard Schema cannot be inspected, so each part that the schema rejects is tried in its next form.
import {
  listLossyFiles,
  type Steps,
  saveChoices,
  searchCombinations,
  searchTogether,
} from './combinations.ts';
import { avoidFallbacks } from './fallbacks.ts';
import {
  type Attempt,
  buildParts,
  findRejectedParts,
  type Part,
  type Rejected,
  type StoredFile,
  type Validator,
} from './parts.ts';
import { readingsMax } from './readings.ts';
import { InvalidValueError, type Schema } from './schema.ts';
import type { NextTurn } from './turns.ts';

/** Ends the search for a schema that reports ever deeper missing keys. */
const extraRoundsMax = 100;

/** Each search for readings ends after this many validations, or after it has validated this many parts. */
const searchValidationsMax = 5000;
const searchPartsMax = 3_000_000;

type ParseHooks = {
  /** Awaited between steps, so that a large directory does not block the event loop. */
  readonly nextTurn?: NextTurn;
  /** Receives a message if the value may contain a fallback in place of a stored value. */
  readonly onWarning?: (message: string) => void;
};

/**
 * Returns the value of the `files` below `directory`, which has no trailing slash.
 *
 * @throws InvalidValueError, or what the schema throws.
 */
export async function parseDirectory<Value>(
  schema: Schema<Value>,
  directory: string,
  files: readonly StoredFile[],
  { nextTurn = () => Promise.resolve(), onWarning }: ParseHooks = {},
): Promise<Value> {
  const root = await buildParts(directory, files, nextTurn);
  const validate = async (read?: Set<Part>): Promise<Attempt<Value>> => {
    await nextTurn();
    const input = root.toValue(read);
    await nextTurn();
    const result = await schema['~standard'].validate(input);
    await nextTurn();
    return result.issues
      ? { rejected: await findRejectedParts(root, result.issues, nextTurn) }
      : { value: result.value };
  };
  const partCount = root.listDescendants().length;
  const validationsMax = Math.min(searchValidationsMax, Math.ceil(searchPartsMax / partCount));
  const validator = { validate, validationsMax, nextTurn };
  const combined = new Set<Part>();
  // A schema may report only one issue at a time.
  for (let roundsLeft = extraRoundsMax + readingsMax * partCount; ; ) {
    const attempt = await validate();
    if ('value' in attempt) {
      const first = checkInvented(root, attempt.value);
      const { value, warning } = await avoidFallbacks(root, first, validator);
      if (warning !== null) onWarning?.(warning);
      return value;
    }
    if (roundsLeft-- > 0 && advanceChoices(attempt.rejected)) continue;
    const error = toError(attempt.rejected);
    const parts = [...attempt.rejected.keys()];
    if (parts.length === 0 || parts.some((part) => combined.has(part))) throw error;
    for (const part of parts) combined.add(part);
    if (!(await combineReadings(parts, validator))) throw error;
  }
}

const toError = (rejected: Rejected): InvalidValueError =>
  new InvalidValueError(
    [...rejected].map(([part, message]) => ({
      path: part.path || '/',
      message: part.describeRejection() || message,
    })),
  );

/** Moves the rejected parts to their next choices. Returns false if none had one left. */
function advanceChoices(rejected: Rejected): boolean {
  const open = new Set([...rejected.keys()].filter((part) => part.hasNextChoice));
  for (const part of open) {
    // A directory may be rejected only because of a file in it.
    if (part.listDescendants().some((below) => open.has(below))) continue;
    part.messages.push(rejected.get(part) ?? '');
    part.choice = part.hasNextChoice ? part.messages.length : 0;
  }
  return open.size > 0;
}

/** A union may not say which file it rejects, so this combines the readings below each part. Returns false if that fails. */
async function combineReadings(
  parts: readonly Part[],
  { validate, validationsMax, nextTurn }: Validator<unknown>,
): Promise<boolean> {
  const rejectedParts = new Set(parts);
  const groups = parts
    .map((part) => part.listDescendants([part]))
    // Searches must not share files.
    .filter((group) => !group.some((part, i) => i > 0 && rejectedParts.has(part)));
  function* search(files: readonly Part[]): Steps {
    // An invalid value costs the whole search, and should be reported soon.
    if (!(yield* searchCombinations(files, validationsMax / 5))) return false;
    for (const lossy of listLossyFiles(files)) {
      const restore = saveChoices(lossy);
      for (const file of lossy) file.choice = 0;
      if (!(yield)) restore();
    }
    return true;
  }
  const searches = groups.map((group) => ({
    steps: search(group.filter(({ readings }, i) => i > 0 && readings !== null)),
    isSolved: (attempt: Attempt<unknown>) =>
      'value' in attempt || !group.some((part) => attempt.rejected.has(part)),
  }));
  return (await searchTogether(searches, validate, nextTurn)).size === searches.length;
}

/** Rejects a missing key that the schema has coerced from an empty list or object, such as `[]` to 0. */
function checkInvented<Value>(root: Part, value: Value): Value {
  const coerced = root
    .listDescendants()
    .filter(
      (part) => part.isInvented && !['object', 'undefined'].includes(typeof part.findIn(value)),
    );
  if (coerced.length > 0) throw toError(new Map(coerced.map((part) => [part, 'it is missing'])));
  return value;
}
