// Turns the files of a directory into the object that a schema expects. Files have no types, and a
// Standard Schema cannot be inspected, so each part that the schema rejects is tried in its next form.
import { buildParts, findRejectedParts, type Part, type StoredFile } from './parts.ts';
import { InvalidValueError, type Schema } from './schema.ts';

/** A union may not say which file is wrong. Two readings of up to this many files are then combined. */
const combinedFilesMax = 8;
/** Ends the search for a schema that reports ever deeper missing keys. */
const extraRoundsMax = 100;
/** A file has at most this many readings. */
const readingsMax = 5;

type Rejected = ReadonlyMap<Part, string>;
type Attempt<Value> = { readonly value: Value } | { readonly rejected: Rejected };
type Validate<Value> = () => Promise<Attempt<Value>>;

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
      return improveReadings(root, checkInvented(root, attempt.value), validate);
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

const listConvertibleFiles = (part: Part): Part[] =>
  part.listDescendants().filter(({ readings }) => (readings?.length ?? 0) > 1);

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

/**
 * A schema with a fallback, a coercion or a union may accept a string only by replacing it. Prefers
 * another reading of such a file, if the schema returns that one unchanged.
 */
async function improveReadings<Value>(
  root: Part,
  first: Value,
  validate: Validate<Value>,
): Promise<Value> {
  const isUnchanged = (file: Part, output: unknown): boolean =>
    isSame(file.findIn(output), file.toValue());
  const replaced = listConvertibleFiles(root).filter((file) => !isUnchanged(file, first));
  const choices = new Map(replaced.map((file) => [file, file.choice]));
  const revert = (file: Part): void => {
    file.choice = choices.get(file) ?? file.choice;
  };
  let open = replaced;
  // A schema may throw for a type that it does not expect.
  const tryValidate = () => validate().catch(() => null);
  for (let offset = 1; offset < readingsMax && open.length > 0; offset++) {
    const tried = open.filter((file) => file.readings?.[file.choice + offset] !== undefined);
    if (tried.length === 0) break;
    for (const file of tried) file.choice += offset;
    let attempt = await tryValidate();
    if (attempt !== null && 'rejected' in attempt) {
      for (const part of attempt.rejected.keys())
        for (const file of part.listDescendants([part])) revert(file);
      attempt = await tryValidate();
    }
    const output = attempt !== null && 'value' in attempt ? attempt.value : undefined;
    open = open.filter((file) => !isUnchanged(file, output));
    for (const file of open) revert(file);
  }
  const last = open.length === replaced.length ? null : await tryValidate();
  return last !== null && 'value' in last ? last.value : first;
}

/** Compares a reading with what the schema made of it, which may have further keys. */
function isSame(output: unknown, reading: unknown): boolean {
  if (
    typeof reading !== 'object' ||
    reading === null ||
    typeof output !== 'object' ||
    output === null
  )
    return output === reading;
  return Object.entries(reading).every(([key, value]) =>
    isSame((output as Record<string, unknown>)[key], value),
  );
}
