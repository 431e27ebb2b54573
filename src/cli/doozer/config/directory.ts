// `doozer config` on a directory, whose settings are files of text.
import { ClusterError, decodeText, limits, truncateForMessage, utf8 } from '../../../base/index.ts';
import type { Objection, WalkedFile } from '../../../client/index.ts';
import {
  formatOfDocument,
  formatSettingName,
  isCollection,
  isMapping,
  listDifferences,
  type SettingKey,
} from '../../../core/documents/index.ts';
import { parsePath, pathSyntaxHint } from '../../../core/paths/index.ts';
import { type ImportChange, planImport, toStep } from '../../../operations/files/import.ts';
import { directoryPrefix, rejectClusterPath } from '../../../operations/files/listing.ts';
import { isAtomic } from '../../../operations/files/steps.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatNames } from '../../kit/output/name-list.ts';
import { checkMemory, setChecked } from '../files/memory-check.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { requireListDeletionsAllowed } from '../import/list-deletions.ts';
import type { CommandContext } from '../subcommand.ts';
import { type ConfigChange, makeChange } from './change.ts';
import type { ConfigContext } from './options.ts';
import {
  describeNewSetting,
  type FoundSetting,
  findSetting,
  listKeysToSet,
  type NamePart,
  noSuchSetting,
  parseSettingName,
} from './setting-name.ts';

type NamedBody = { readonly path: string; readonly body: Uint8Array | null };
type Tree = Map<string, Tree | string | Uint8Array>;

/** Returns files as nested mappings of text. With `findsLists`, the names 0 to n are a list. */
function toSettings(directory: string, files: readonly NamedBody[], findsLists: boolean): object {
  const root: Tree = new Map();
  for (const { body, path } of files) {
    if (body === null) continue;
    const names = path.slice(directoryPrefix(directory).length).split('/');
    if (names.length > limits.documentDepthMax)
      throw new CliError(
        `Error: ${truncateForMessage(path)} is more than ${limits.documentDepthMax} levels below ${directory}, which is the limit for a configuration; use "doozer export" or "doozer import"`,
      );
    const last = names.pop() ?? '';
    let tree = root;
    for (const name of names) {
      const child = tree.getOrInsert(name, new Map());
      tree = child as Tree;
    }
    tree.set(last, decodeText(body) ?? body);
  }
  const convert = (tree: Tree): object => {
    const toValue = (child: unknown): unknown =>
      child instanceof Map ? convert(child as Tree) : child;
    const items = Array.from({ length: tree.size }, (_, i) => tree.get(String(i)));
    return findsLists && tree.size > 0 && !items.includes(undefined)
      ? items.map(toValue)
      : Object.fromEntries(Array.from(tree, ([name, child]) => [name, toValue(child)]));
  };
  return convert(root);
}

type StoredDirectory = {
  readonly files: readonly WalkedFile[];
  readonly document: object;
  /** That of the newest file, as programs report it. */
  readonly revision: number;
};

export async function readDirectory(
  { connect }: CommandContext,
  path: string,
): Promise<StoredDirectory> {
  const listing = (await connect()).walk(`${directoryPrefix(path)}**`, {
    limit: limits.configFilesMax + 1,
  });
  const files = await listing.toArray();
  if (files.length > limits.configFilesMax)
    throw new CliError(
      `Error: ${path} has more than ${limits.configFilesMax} files; name one configuration in it`,
    );
  const revision = files.reduce((newest, file) => Math.max(newest, file.revision), 0);
  return { files, document: toSettings(path, files, true), revision };
}

/** In a directory, a slash separates names. */
export const parseDirectorySetting = (setting: string): NamePart[] =>
  parseSettingName(setting.replace(/^\//, '')).flatMap((part) =>
    part.text.split('/').map((text) => ({ ...part, text })),
  );

type FileChange = ImportChange & { readonly lease?: number };

function describeBlanks(changes: readonly FileChange[]): string[] {
  const blank = changes.filter(({ body }) => body !== null && decodeText(body)?.trim() === '');
  if (blank.length === 0) return [];
  return [
    `a program whose schema rejects a blank treats it as not set, and uses its default: ${formatNames(blank.map(({ path }) => path))}`,
  ];
}

/** Programs reject a directory with too many files as a whole. */
async function checkFileCount(
  context: CommandContext,
  directory: string,
  changes: readonly FileChange[],
): Promise<void> {
  const addedCount =
    changes.filter(({ body }) => body !== null).length -
    changes.filter(({ existingRevision }) => existingRevision !== 0).length;
  if (addedCount <= 0) return;
  const { files } = await readDirectory(context, directory);
  if (files.length + addedCount <= limits.configFilesMax) return;
  throw new CliError(
    `Error: ${directory} would have more than ${limits.configFilesMax} files, which programs reject; nothing was written. Split the configuration`,
  );
}

export async function toConfigChange(
  context: ConfigContext,
  directory: string,
  changes: readonly FileChange[],
  doubts: readonly Objection[] = [],
): Promise<ConfigChange> {
  const { ifRevision, type } = context.options;
  for (const [name, value] of Object.entries({ 'if-revision': ifRevision, type })) {
    if (value !== undefined)
      throw new CliError(
        `doozer: --${name} needs a document, and ${directory} is a directory`,
        status.usage,
      );
  }
  for (const { path } of changes) rejectClusterPath(path);
  await checkFileCount(context, directory, changes);
  if (!(await isAtomic(changes.map(toStep)))) {
    throw new CliError(
      `Error: a change to ${changes.length} files exceeds one transaction, so programs could not check it as a whole; use a document, or "doozer import"`,
    );
  }
  const client = await context.connect();
  const { del, put } = await import('../../../client/connect/index.ts');
  const ifTrue = changes.map(({ body, existingRevision: unchangedSince, lease, path }) =>
    body === null
      ? del(path, { unchangedSince })
      : put(path, body, { unchangedSince, ...(lease ? { lease } : {}) }),
  );
  const before = changes.map(({ path, previousBody }) => ({ path, body: previousBody }));
  return {
    files: changes.map(({ body, path }) => ({ path, body })),
    revision: client.floor,
    differences: listDifferences(
      directory,
      toSettings(directory, before, false),
      toSettings(directory, changes, false),
    ),
    warnings: describeBlanks(changes),
    doubts,
    write:
      changes.length === 0
        ? null
        : async (_, makeOffer) => {
            await makeOffer();
            return (await client.transact({ ifTrue })).revision;
          },
  };
}

/** Returns the changes that leave exactly `wanted` of the `existing` files. Each keeps its lease, unless `leaseByPath` has one. */
function listChanges(
  existing: readonly WalkedFile[],
  wanted: ReadonlyMap<string, Uint8Array>,
  leaseByPath?: ReadonlyMap<string, number>,
): FileChange[] {
  const fileByPath = new Map(existing.map((file) => [file.path, file]));
  const changes = Array.from(new Set([...fileByPath.keys(), ...wanted.keys()]), (path) => {
    const { body: previousBody = null, lease = 0, revision = 0 } = fileByPath.get(path) ?? {};
    return {
      path,
      body: wanted.get(path) ?? null,
      existingRevision: revision,
      previousBody,
      lease: leaseByPath?.get(path) ?? lease,
    };
  });
  // A file may take the place of a directory that the same transaction empties.
  return changes
    .filter(
      ({ body, lease, path, previousBody }) =>
        !body ||
        !previousBody ||
        Buffer.compare(body, previousBody) !== 0 ||
        lease !== fileByPath.get(path)?.lease,
    )
    .sort((a, b) => Number(a.body !== null) - Number(b.body !== null));
}

const selectAt = (files: readonly WalkedFile[], path: string): WalkedFile[] =>
  files.filter((file) => `${file.path}/`.startsWith(directoryPrefix(path)));

/** Removes an item, and renumbers the later ones so that an index stays a position. */
function removeItem(files: readonly WalkedFile[], list: string, index: number): FileChange[] {
  const prefix = directoryPrefix(list);
  const existing = selectAt(files, list);
  const kept = existing.flatMap(({ body, lease, path }) => {
    const [name, ...rest] = path.slice(prefix.length).split('/');
    const own = Number(name);
    return own === index
      ? []
      : [{ path: prefix + [own > index ? own - 1 : own, ...rest].join('/'), body, lease }];
  });
  return listChanges(
    existing,
    new Map(kept.map(({ body, path }) => [path, body])),
    new Map(kept.map(({ lease, path }) => [path, lease])),
  );
}

/** Sets a file to `text`, or removes a file or a subdirectory for `null`. */
export function setInDirectory(
  context: ConfigContext,
  directory: string,
  setting: string,
  text: string | null,
): Promise<number> {
  const parts = parseDirectorySetting(setting);
  const toPath = (keys: readonly SettingKey[]): string =>
    keys.length === 0 ? directory : directoryPrefix(directory) + keys.join('/');
  return makeChange(context, directory, async () => {
    const { document, files } = await readDirectory(context, directory);
    const found = findInDirectory(document, parts);
    if (text === null && found.missing.length > 0) throw noSuchSetting(directory, setting, found);
    const keys = listKeysToSet(found);
    const [path, parent, last] = [toPath(keys), toPath(keys.slice(0, -1)), keys.at(-1)];
    const existing = selectAt(files, path);
    if (text !== null) {
      checkSettable(path, found);
      const changes = listChanges(existing, new Map([[path, utf8(text)]]));
      return toConfigChange(context, directory, changes, describeNewSetting(found, keys));
    }
    if (
      typeof last === 'number' &&
      selectAt(files, parent).length === existing.length &&
      !context.lifts('empty-list')
    ) {
      throw new CliError(
        `Error: a directory cannot keep an empty list, so programs would get their default for ${parent}; nothing was written. Use a document, or add ${context.optionFor('empty-list')}`,
      );
    }
    // Without brackets the number may be an id, which must not change.
    const isItem = typeof last === 'number' && parts.at(-1)?.kind === 'index';
    const changes = isItem ? removeItem(files, parent, last) : listChanges(existing, new Map());
    return toConfigChange(context, directory, changes);
  });
}

/** Like `findSetting`. @throws CliError for an index into numbers with gaps, where a position is not a name. */
export function findInDirectory(settings: object, parts: readonly NamePart[]): FoundSetting {
  for (const [i, { kind }] of parts.entries()) {
    const { keys, missing, value } =
      kind === 'index' ? findSetting(settings, parts.slice(0, i)) : {};
    if (missing?.length !== 0 || !isMapping(value) || Object.keys(value).length === 0) continue;
    throw new CliError(
      `Error: the names in ${formatSettingName(keys ?? []) || 'the directory'} are not 0, 1 and so on; name a file with a dot, as in hosts.3, or store the whole list with "doozer config apply"`,
    );
  }
  return findSetting(settings, parts);
}

function checkSettable(path: string, { missing, value }: FoundSetting): void {
  if (parsePath(path) === null)
    throw new ClusterError(
      'ERR_BAD_PATH',
      `${JSON.stringify(truncateForMessage(path))} is not a valid path: ${pathSyntaxHint}`,
    );
  if (missing.length > 0) return;
  if (isCollection(value))
    throw new CliError(
      `Error: ${path} is a directory; set the files in it one by one, or use "doozer config apply"`,
    );
  if (formatOfDocument(path) !== null)
    throw new CliError(
      `Error: ${path} is a document; nothing was written. To change it, give its own path`,
    );
}

/** Writes what `doozer import` would, if that is one transaction. */
export function applyToDirectory(
  context: ConfigContext,
  directory: string,
  contents: DocumentContents,
): Promise<number> {
  if (contents.likelyMistake !== null)
    throw new CliError(`Error: the input ${contents.likelyMistake}; nothing was written`);
  return makeChange(context, directory, async () => {
    const client = await context.connect();
    const plan = await planImport(client, directory, contents, {
      memory: { checkMemory, setChecked },
      isDryRun: true,
      deletes: 'surplus',
    });
    const toKeep = 'to keep them, use "doozer import --merge"';
    requireListDeletionsAllowed(context, contents, plan.deletedPaths, toKeep);
    return toConfigChange(context, directory, plan.changes);
  });
}

/** Without a trailing slash, a directory of documents is more likely a path whose last part was forgotten. */
export async function rejectForgottenName(
  { connect }: CommandContext,
  directory: string,
): Promise<void> {
  const prefix = directoryPrefix(directory);
  for await (const { path } of (await connect()).walk(`${prefix}*.*`, {
    limit: limits.configFilesMax,
  })) {
    if (formatOfDocument(path) === null) continue;
    throw new CliError(
      `Error: ${directory} is a directory with documents, such as ${path}; nothing was written. Give the document's path or, to store a file for each setting there, write ${prefix}`,
    );
  }
}
