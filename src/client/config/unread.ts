// Finds the settings that a schema does not declare, which are probably misspelt. It runs no validation.
import { limits, suggestName } from '../../base/index.ts';
import {
  formatSettingName,
  getKeyNote,
  listChildren,
  type SettingKey,
} from '../../core/documents/index.ts';
import { measureUnread, type UnreadSetting } from '../../protocol/native/index.ts';
import {
  DeclaredTypes,
  findDeclaredTypes,
  isUndeclared,
  type JsonSchema,
  type Option,
} from './declared-types.ts';
import type { Schema } from './schema.ts';
import type { ConfigFile } from './snapshot.ts';
import { type NextTurn, paceTurns, visitInTurns } from './turns.ts';

type ValibotSchema = {
  readonly type: string;
  readonly entries?: Readonly<Record<string, ValibotSchema>>;
  readonly options?: readonly ValibotSchema[];
  readonly item?: ValibotSchema;
  readonly rest?: ValibotSchema;
  readonly value?: ValibotSchema;
  readonly wrapped?: ValibotSchema;
};

/** Returns the keys that a plain valibot schema declares. A pipe has the fields of its first schema. */
function outlineValibot(schema: ValibotSchema): JsonSchema {
  const { entries, item, options = [], rest, type, value, wrapped } = schema;
  if (wrapped !== undefined) return outlineValibot(wrapped);
  if (type === 'union' || type === 'variant') return { anyOf: options.map(outlineValibot) };
  if (type === 'intersect') return { allOf: options.map(outlineValibot) };
  if (type === 'array' && item) return { type, items: outlineValibot(item) };
  if (type === 'record' && value)
    return { type: 'object', additionalProperties: outlineValibot(value) };
  if (entries === undefined) return ['string', 'number', 'boolean'].includes(type) ? { type } : {};
  return {
    type: 'object',
    properties: Object.fromEntries(
      Object.entries(entries).map(([key, entry]) => [key, outlineValibot(entry)]),
    ),
    additionalProperties: rest ? outlineValibot(rest) : type === 'loose_object',
  };
}

/** Returns the paths below `directory` as nested mappings. */
export async function nestNames(
  directory: string,
  files: readonly ConfigFile[],
  nextTurn: NextTurn,
): Promise<object> {
  type Names = Record<string, object>;
  const root: Names = {};
  const add = ({ path }: ConfigFile): void => {
    let parent = root;
    for (const name of path.slice(directory.length + 1).split('/')) {
      // The schema may know an escaped name by another key.
      if (name.includes('=') || name === '__proto__') return;
      if (!Object.hasOwn(parent, name)) parent[name] = {};
      parent = parent[name] as Names;
    }
  };
  await visitInTurns(files, add, nextTurn);
  return root;
}

/** Returns `undefined` if the schema does not declare its keys, or the list would be too long. */
export async function listUnread(
  schema: Schema,
  readSettings: () => Promise<object>,
  nextTurn: NextTurn,
): Promise<UnreadSetting[] | undefined> {
  const { vendor = '' } = schema['~standard'] as { vendor?: string };
  // The JSON Schema of another library may not show that an object keeps unknown keys.
  if (!['zod', 'valibot', 'arktype'].includes(vendor)) return undefined;
  const types =
    vendor === 'valibot' && 'type' in schema
      ? new DeclaredTypes(outlineValibot(schema as ValibotSchema), vendor)
      : await findDeclaredTypes(schema);
  if (types === null || types.listOptions(types.root).some(isUndeclared)) return undefined;
  // That is how ArkType declares `object`.
  const isOpen = (option: Option): boolean =>
    isUndeclared(option) ||
    (vendor === 'arktype' && option.type === 'object' && !option.rest && option.members.size === 0);
  const unread: UnreadSetting[] = [];
  const step = paceTurns(nextTurn);
  let charsLeft: number = limits.configProblemCharsMax;
  const visit = async (keys: SettingKey[], value: unknown, nodes: JsonSchema[]): Promise<void> => {
    const options = nodes.flatMap((node) => types.listReaders(node));
    const containers = options.filter(({ type }) => type === 'object' || type === 'array');
    if (containers.length === 0 || options.some(isOpen)) return;
    for (const [key, child] of listChildren(value) ?? []) {
      if (charsLeft < 0) return;
      await step();
      const name = String(key);
      const anchor = getKeyNote(value, key)?.anchor;
      // Editors read `$schema`.
      if (anchor === 'own' || name === '$schema') continue;
      const inner = containers.flatMap(
        ({ isLoose, members, rest }) => members.get(name) ?? rest ?? (isLoose ? {} : []),
      );
      if (inner.length > 0 || anchor === 'inner') {
        await visit([...keys, key], child, [...new Set(inner)]);
        continue;
      }
      const near = suggestName(
        name,
        containers.flatMap(({ members }) => [...members.keys()]),
      );
      const found = {
        setting: formatSettingName([...keys, key]),
        similar: near === null ? null : formatSettingName([...keys, near]),
      };
      unread.push(found);
      charsLeft -= measureUnread([found]);
    }
  };
  await visit([], await readSettings(), [types.root]);
  return charsLeft < 0 ? undefined : unread;
}
