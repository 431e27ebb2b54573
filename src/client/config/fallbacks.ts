// A schema with a fallback, a coercion or a union may accept a string only by replacing or dropping
// it. The file's value would then be lost without an error, so its other readings are tried too.
import { combinedFilesMax, listConvertibleFiles, type Part, type Validate } from './parts.ts';
import { readingsMax } from './readings.ts';

/** Testing files one by one takes validations for each, so it is done only up to this many parts. */
const testedPartsMax = 500;

export async function avoidFallbacks<Value>(
  root: Part,
  first: Value,
  validate: Validate<Value>,
): Promise<Value> {
  const value = await preferUnchanged(root, first, validate);
  return root.listDescendants().length > testedPartsMax
    ? value
    : convertIgnored(root, value, validate);
}

/** Prefers a reading that the schema returns unchanged. This takes a few validations for all files together. */
async function preferUnchanged<Value>(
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

/** Converts the files whose text has no effect on the result. This also works if the schema transforms them. */
async function convertIgnored<Value>(
  root: Part,
  first: Value,
  validate: Validate<Value>,
): Promise<Value> {
  let best = first;
  const tryValidate = () =>
    validate().then(
      (attempt) => ('value' in attempt ? attempt : null),
      () => null,
    );
  const isIgnored = async (file: Part): Promise<boolean> => {
    if (file.choice !== 0 || isSame(file.findIn(best), file.toValue())) return false;
    file.substitute = `not ${String(file.toValue())}`;
    const attempt = await tryValidate();
    file.substitute = null;
    return attempt !== null && describe(attempt.value) === describe(best);
  };
  const tryChoice = async (files: readonly Part[], choice: number): Promise<boolean> => {
    for (const file of files) file.choice = choice;
    const attempt = await tryValidate();
    if (attempt !== null && describe(attempt.value) !== describe(best)) {
      best = attempt.value;
      return true;
    }
    for (const file of files) file.choice = 0;
    return false;
  };
  const convertOne = async (file: Part): Promise<boolean> => {
    for (let choice = 1; choice < (file.readings?.length ?? 0); choice++)
      if (await tryChoice([file], choice)) return true;
    return false;
  };
  const ignored: Part[] = [];
  for (const file of listConvertibleFiles(root))
    if ((await isIgnored(file)) && !(await convertOne(file))) ignored.push(file);
  // A fallback for a whole object ends only when all of its files are right.
  for (const siblings of groupByDirectory(ignored)) {
    const files: Part[] = [];
    for (const file of siblings) if (await isIgnored(file)) files.push(file);
    if (files.length < 2) continue;
    const count = files.length > combinedFilesMax ? 1 : 2 ** files.length - 1;
    for (let textMask = 0; textMask < count; textMask++)
      if (
        await tryChoice(
          files.filter((_, i) => ((textMask >> i) & 1) === 0),
          1,
        )
      )
        break;
  }
  return best;
}

/** Groups files by the first level below the configuration's directory. */
function groupByDirectory(files: readonly Part[]): Part[][] {
  const groups = new Map<string, Part[]>();
  for (const file of files) {
    const name = file.keys.length > 1 ? (file.keys[0] ?? '') : '';
    groups.set(name, [...(groups.get(name) ?? []), file]);
  }
  return [...groups.values()];
}

/** Returns text that differs for different results, as far as JSON can show that. */
function describe(value: unknown): string {
  try {
    return JSON.stringify(value, (_, part: unknown) =>
      typeof part === 'bigint'
        ? `${part}n`
        : part instanceof Map || part instanceof Set
          ? [...part]
          : part,
    );
  } catch {
    return 'circular';
  }
}
