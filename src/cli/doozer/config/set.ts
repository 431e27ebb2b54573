import { decodeText } from '../../../base/index.ts';
import {
  decodeDocument,
  findSecretSettings,
  formatSettingName,
  parseDocument,
} from '../../../core/documents/index.ts';
import { valueBytesMaxAt } from '../../../core/paths/index.ts';
import { rejectClusterPath } from '../../../operations/files/listing.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import type { ConfigChange } from './change.ts';
import { setInDirectory } from './directory.ts';
import { type Edit, EditError, editDocument } from './edit/edit-document.ts';
import { encodeEdit } from './encoding.ts';
import { describeType, findModel, parseNewValue, type ValueType, valueTypes } from './new-value.ts';
import type { ConfigContext } from './options.ts';
import {
  describeNewSetting,
  type FoundSetting,
  findSetting,
  listKeysToSet,
  noSuchSetting,
  parseSettingName,
} from './setting-name.ts';
import { requireValid, updateDocument } from './stored-document.ts';
import { type DocumentName, findTarget } from './target.ts';

type PlannedEdit = Pick<ConfigChange, 'doubts' | 'warnings'> & { readonly edit: Edit };

export async function setSetting(
  context: ConfigContext,
  [given = '', setting = '', argument]: readonly string[],
): Promise<number> {
  const type = parseValueType(context.options.type ?? null);
  if ((context.options.remove === true) !== (argument === undefined)) {
    throw new CliError(
      argument === undefined
        ? "doozer: the value is missing; use: doozer config set <path> <setting> <value>, with '' for an empty one, or --remove"
        : "doozer: --remove takes no value; name a list item by its index, as in 'hosts[0]'",
      status.usage,
    );
  }
  const name = await findTarget(context, given);
  const { path } = name;
  rejectClusterPath(path);
  const text = argument === undefined ? null : await readValue(context, argument, path);
  if (name.format === null) return setInDirectory(context, path, setting, text);
  const { format } = name;
  const parts = parseSettingName(setting);
  return updateDocument(context, name, async (stored) => {
    const { body, document } = requireValid(path, stored);
    // Quotes are the only way to add the key `1.1`, which must not overwrite `1.10`.
    const found = findSetting(
      document,
      parts,
      ({ kind, text }) => kind !== 'quoted' || !text.includes('.'),
    );
    if (text === null && found.missing.length > 0) throw noSuchSetting(path, setting, found);
    const isRespelt =
      found.missing.length === 0 && findSetting(document, parts, () => false).missing.length > 0;
    const spelling = formatSettingName(found.keys);
    // Otherwise a repeated removal of `1.1` would also remove `1.10`.
    if (isRespelt && text === null)
      throw new CliError(
        `Error: ${path} has no setting ${setting}; did you mean ${spelling}?`,
        status.not,
      );
    const { doubts, edit, warnings }: PlannedEdit =
      text === null
        ? { edit: { kind: 'remove', keys: found.keys }, warnings: [] }
        : await planSet(name, found, text, type, argument === '-');
    const source = decodeDocument(body);
    // Parsing a large YAML document takes seconds.
    const parsed = new Map([[source, Promise.resolve(document)]]);
    const parse = (one: string): Promise<object> => {
      const result = parsed.getOrInsertComputed(one, () => parseDocument(format, one));
      return result;
    };
    const edited = await editDocument(format, source, edit, parse).catch((error: unknown) => {
      if (!(error instanceof EditError)) throw error;
      throw new CliError(
        `Error: cannot change ${formatSettingName(edit.keys)} in place: ${error.message}. Nothing was written; use "doozer edit" or "doozer config apply"`,
      );
    });
    return {
      body: encodeEdit(body, edited),
      document: await parse(edited),
      doubts,
      warnings: isRespelt
        ? [
            `${setting} names the unquoted key ${spelling}; to have both, quote it in the document`,
            ...warnings,
          ]
        : warnings,
    };
  });
}

async function planSet(
  { format }: DocumentName,
  found: FoundSetting,
  text: string,
  type: ValueType | null,
  isFromInput: boolean,
): Promise<PlannedEdit> {
  const keys = listKeysToSet(found);
  // A new password may look like a number or have quotes, and the output would hide a change to it.
  const isSecret =
    findSecretSettings('', { [String(keys.at(-1))]: text }).length > 0 && !/^\s*[[{]/.test(text);
  const model = findModel(found) ?? (isFromInput || isSecret ? text : undefined);
  const value = await parseNewValue(text, type, model, format);
  const setting = formatSettingName(keys);
  const doubts = describeNewSetting(found, keys);
  const warnings: string[] = [];
  const [expected, actual] = [describeType(model), describeType(value.value)];
  if (type === null && model !== undefined && model !== null && expected !== actual)
    doubts.push({
      doubt: 'new-type',
      reason: `${setting} would become ${actual} instead of ${expected}`,
    });
  if (type === null && typeof model === 'string' && isLikelyJson(text, model))
    warnings.push(`${setting} stays a string; to store the value as JSON, add --type json`);
  return { edit: { kind: 'set', keys, ...value }, doubts, warnings };
}

/** A string may itself be the result of a mistake, as after `workers four`, and its repair is not one. */
function isLikelyJson(text: string, model: string): boolean {
  const scalar = /^(?:true|false|-?\d[\d.]*)$/;
  return (
    /^\s*(?:\[\s*["\]]|\{\s*["}]|null$)/.test(text) || (scalar.test(text) && !scalar.test(model))
  );
}

function parseValueType(text: string | null): ValueType | null {
  const type = valueTypes.find((known) => known === text);
  if (text === null || type !== undefined) return type ?? null;
  throw new CliError(
    `doozer: invalid value "${text}" for --type: expected string, or json for any other type`,
    status.usage,
  );
}

async function readValue(
  { terminal }: CommandContext,
  argument: string,
  path: string,
): Promise<string> {
  if (argument !== '-') {
    // Node replaces invalid bytes in arguments with this character, so the original value is lost.
    if (!argument.includes('\ufffd')) return argument;
    throw new CliError('Error: the value is not valid UTF-8; nothing was written');
  }
  const text = decodeText(await terminal.readInput(valueBytesMaxAt(path)));
  if (text === null)
    throw new CliError('Error: standard input is not UTF-8 text; nothing was written');
  // A line from `echo` ends with a newline that is not part of the value. Several lines keep theirs.
  const value = /^(.*)\r?\n$/.exec(text)?.[1] ?? text;
  if (value !== '') return value;
  throw new CliError(
    "Error: standard input is empty, so nothing was written; for an empty value, pass ''",
  );
}
