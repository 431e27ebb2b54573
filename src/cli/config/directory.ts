// `doozer config` on a directory, whose settings are files of text.
import { ClusterError, decodeText, limits, utf8 } from '../../base/index.ts';
import type { WalkedFile } from '../../client/index.ts';
import { formatSettingName, isCollection } from '../../core/documents/index.ts';
import { parsePath, pathSyntaxHint } from '../../core/paths/index.ts';
import { lastGiven } from '../arguments/flags.ts';
import { beginChange } from '../begin-change.ts';
import { type ImportChange, planImport, toStep } from '../files/import-plan.ts';
import { directoryPrefix, rejectClusterPath } from '../files/listing.ts';
import { isAtomic } from '../files/steps.ts';
import type { DocumentContents } from '../formats/collector.ts';
import { CliError, status } from '../output/cli-error.ts';
import { formatNames } from '../output/name-list.ts';
import type { CommandContext } from '../subcommand.ts';
import { type ConfigChange, makeChange } from './change.ts';
import { listDifferences } from './differences.ts';
import {
  describeNewSetting,
  findSetting,
  listKeysToSet,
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
    const last = names.pop() ?? '';
    let tree = root;
    for (const name of names) {
      const child = tree.get(name) ?? new Map();
      tree.set(name, child);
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

/** In a directory, a slash separates names like a dot. */
export const parseDirectorySetting = (setting: string): ReturnType<typeof parseSettingName> =>
  parseSettingName(setting.replaceAll('/', '.'));

type FileChange = ImportChange & { readonly lease?: number };

async function toConfigChange(
  context: CommandContext,
  directory: string,
  changes: readonly FileChange[],
  warnings: readonly string[],
): Promise<ConfigChange> {
  for (const name of ['if-revision', 'type']) {
    if (lastGiven(context.flags, name) !== null)
      throw new CliError(
        `doozer: --${name} needs a document, and ${directory} is a directory`,
        status.usage,
      );
  }
  for (const { path } of changes) rejectClusterPath(path);
  if (!(await isAtomic(changes.map(toStep)))) {
    throw new CliError(
      `Error: a change to ${changes.length} files exceeds one transaction, so programs could not check it as a whole; use a document, or "doozer import"`,
    );
  }
  const client = await context.connect();
  const { del, put } = await import('../../client/connect/index.ts');
  const ifTrue = changes.map(({ body, existingRevision: guard, lease, path }) =>
    body === null ? del(path, { guard }) : put(path, body, { guard, ...(lease ? { lease } : {}) }),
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
    warnings,
    write: changes.length === 0 ? null : async () => (await client.transact({ ifTrue })).revision,
  };
}

/** Sets a file to `text`, or removes a file or a subdirectory for `null`. */
export function setInDirectory(
  context: CommandContext,
  directory: string,
  setting: string,
  text: string | null,
): Promise<number> {
  const parts = parseDirectorySetting(setting);
  return makeChange(context, directory, async () => {
    const { document, files } = await readDirectory(context, directory);
    const found = findSetting(document, parts);
    if (text === null && found.missing.length > 0) throw noSuchSetting(directory, setting, found);
    const keys = listKeysToSet(found);
    const path = directoryPrefix(directory) + keys.join('/');
    if (parsePath(path) === null)
      throw new ClusterError(
        'ERR_BAD_PATH',
        `${formatSettingName(keys)} is not a valid name in a directory: ${pathSyntaxHint}`,
      );
    if (text !== null && found.missing.length === 0 && isCollection(found.value))
      throw new CliError(
        `Error: ${path} is a directory; set the files in it one by one, or use "doozer config apply"`,
      );
    const body = text === null ? null : utf8(text);
    const existing = files.filter((file) => file.path === path || file.path.startsWith(`${path}/`));
    const changes = existing.map((file) => ({
      path: file.path,
      body,
      existingRevision: file.revision,
      previousBody: file.body,
      previousBytes: file.body.length,
      lease: file.lease,
    }));
    const isSame =
      body !== null && existing[0] !== undefined && Buffer.compare(existing[0].body, body) === 0;
    const created = { path, body, existingRevision: 0, previousBody: null, previousBytes: 0 };
    const all = existing.length === 0 ? [created] : changes;
    return toConfigChange(context, directory, isSame ? [] : all, describeNewSetting(found, keys));
  });
}

/** Writes what `doozer import` would, if that is one transaction. */
export function applyToDirectory(
  context: CommandContext,
  directory: string,
  contents: DocumentContents,
): Promise<number> {
  if (contents.likelyMistake !== null)
    throw new CliError(`Error: the input ${contents.likelyMistake}; nothing was written`);
  return makeChange(context, directory, async () => {
    const client = await context.connect();
    const plan = await planImport(client, directory, contents, { isDryRun: true, prunes: false });
    beginChange(client, plan.isListImport ? 'listImport' : 'command');
    const warnings =
      plan.mergedLists.length === 0
        ? []
        : [
            `the numbered files in ${formatNames(plan.mergedLists)} may not be an earlier list, so the surplus ones stay`,
          ];
    return toConfigChange(context, directory, plan.changes, warnings);
  });
}
