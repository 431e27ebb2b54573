// Writes the warning about files whose result may be unexpected. It never quotes a stored value.
import type { Part } from './parts.ts';
import { filterInTurns } from './turns.ts';
import type { IgnoredParts } from './undeclared/fallbacks.ts';
import { findAmbiguous } from './undeclared/probes.ts';
import type { Validator } from './validator.ts';

const namedPathsMax = 5;

const avoidFallback = 'or use a default instead of "catch" or "fallback"';

const adviceByVendor: ReadonlyMap<unknown, string> = new Map([
  [
    'valibot',
    '. If they are valid, wrap the schema in toStandardJsonSchema of @valibot/to-json-schema',
  ],
  [
    'zod',
    '. If they are valid, import the schema from "zod" 4.2 or later, which declares its types',
  ],
]);

/** Returns '' if there is no doubt. `undeclaredVendor` is the library of a schema without JSON Schema. */
export async function describeDoubts(
  validator: Validator<unknown>,
  value: unknown,
  { isComplete, suspects }: IgnoredParts,
  undeclaredVendor: string | null | undefined,
): Promise<string> {
  const all = validator.root.listDescendants([validator.root]);
  const find = (test: (part: Part) => boolean) => filterInTurns(all, test, validator.nextTurn);
  const problem = isComplete
    ? 'The schema ignores these stored values, probably for a fallback. Correct them if they are invalid'
    : 'A fallback of the schema may have replaced these stored values, which are too many to check. Split the directory';
  const ambiguous = await find((part) => isAmbiguous(part, value));
  const doubts: [readonly Part[], string][] = [
    [suspects, `${problem}, ${avoidFallback}${adviceByVendor.get(undeclaredVendor) ?? ''}`],
    [
      await find(isUnsetByBlank),
      'These files are blank, so they count as not set, and any default applies. Store a value, or delete them',
    ],
    [
      [
        ...ambiguous.filter(({ isDeclared }) => isDeclared),
        ...(await findAmbiguous(
          ambiguous.filter(({ isDeclared }) => !isDeclared),
          findWord,
          validator,
        )),
      ],
      'These files are read as strings, although the schema also accepts the boolean or null that they spell. Allow only one of the types, or write null as "null"',
    ],
    [
      await find((part) => hasFilledGap(part, value)),
      'The schema has filled the gaps in these lists. Number their items from 0 without gaps',
    ],
  ];
  return doubts
    .filter(([parts]) => parts.length > 0)
    .map(([parts, text]) => `${formatPaths(parts)}: ${text}`)
    .join('\n');
}

function formatPaths(parts: readonly Part[]): string {
  const paths = parts.slice(0, namedPathsMax).map(({ path }) => path || '/');
  const more = parts.length > paths.length ? ` and ${parts.length - paths.length} more` : '';
  return `${paths.join(', ')}${more}`;
}

function isUnsetByBlank(file: Part): boolean {
  if (file.text?.trim() !== '') return false;
  const reading = file.toValue();
  const hasBrokenRule = file.hasBrokenRule || (file.isDeclared && file.choice > 0);
  return reading === undefined || (reading === null && hasBrokenRule);
}

const findWord = ({ readings }: Part): unknown =>
  readings?.find((reading) => typeof reading === 'boolean' || reading === null);

/** Returns true for a string that may mean a boolean or `null`, unless the schema has converted it. */
function isAmbiguous(file: Part, value: unknown): boolean {
  const { isDeclared, text } = file;
  if (!text?.trim() || text === 'null' || findWord(file) === undefined || file.toValue() !== text)
    return false;
  const result = file.findIn(value);
  return result === text || (result === undefined && isDeclared);
}

function hasFilledGap(list: Part, value: unknown): boolean {
  if (list.form !== 'list' || !list.shapes.includes('listWithoutGaps')) return false;
  const result = list.findIn(value);
  return (
    Array.isArray(result) &&
    result.length > list.items.length &&
    result.some((item, i) => item !== undefined && !list.children.has(String(i)))
  );
}
