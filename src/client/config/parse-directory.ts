// Turns the files of a directory into the object that a schema expects. Files have no types, and a
// Standard Schema cannot be inspected, so each part that the schema rejects is tried in its next form.
import { avoidFallbacks } from './fallbacks.ts';
import {
  buildParts,
  combinedFilesMax,
  findRejectedParts,
  listConvertibleFiles,
  type Part,
  type Rejected,
  type StoredFile,
  type Validate,
} from './parts.ts';
import { readingsMax } from './readings.ts';
import { InvalidValueError, type Schema } from './schema.ts';

/** Ends the search for a schema that reports ever deeper missing keys. */
const extraRoundsMax = 100;

/**
 * Returns the value of the `files` below `directory`, which has no trailing slash. It reads `files`
 * at once, and awaits `nextTurn` before each validation.
 *
 * @throws InvalidValueError, or what the schema throws.
 */
export async function parseDirectory<Value>(
  schema: Schema<Value>,
  directory: string,
  files: Iterable<StoredFile>,
  nextTurn?: () => Promise<void>,
): Promise<Value> {
  const root = buildParts(directory, files);
  const validate: Validate<Value> = async () => {
    await nextTurn?.();
    const result = await schema['~standard'].validate(root.toValue());
    return result.issues
      ? { rejected: findRejectedParts(root, result.issues) }
      : { value: result.value };
  };
  const combined = new Set<Part>();
  // A schema may report only one issue at a time.
  for (let roundsLeft = extraRoundsMax + readingsMax * root.listDescendants().length; ; ) {
    const attempt = await validate();
    if ('value' in attempt)
      return avoidFallbacks(root, checkInvented(root, attempt.value), validate);
    if (roundsLeft-- > 0 && advanceChoices(attempt.rejected)) continue;
    const error = toError(attempt.rejected);
    const parts = [...attempt.rejected.keys()];
    if (parts.length === 0 || parts.some((part) => combined.has(part))) throw error;
    for (const part of parts) combined.add(part);
    if (!(await combineReadings(parts, validate))) throw error;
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

/** Tries the files below each part in their first two readings. Returns false if a part stays rejected. */
async function combineReadings(
  parts: readonly Part[],
  validate: Validate<unknown>,
): Promise<boolean> {
  let open = parts.map((part) => ({ part, files: listConvertibleFiles(part) }));
  for (let textMask = 0; open.length > 0; textMask++) {
    for (const { files } of open) {
      if (
        files.length === 0 ||
        textMask >= (files.length > combinedFilesMax ? 1 : 2 ** files.length)
      )
        return false;
      for (const [i, file] of files.entries()) file.choice = (textMask >> i) & 1 ? 0 : 1;
    }
    const attempt = await validate();
    if ('value' in attempt) return true;
    const { rejected } = attempt;
    open = open.filter(({ part }) => part.listDescendants([part]).some((one) => rejected.has(one)));
  }
  return true;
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
