import { realpathSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, normalize, resolve, sep } from 'node:path';
import type {
  DataOptions,
  KeptDirectorySpec,
  RunDirectory,
} from '../../../agent/supervisor/index.ts';
import { showFileName, truncateForMessage } from '../../../base/index.ts';
import { parseOptionalDuration } from '../../kit/arguments/durations.ts';
import type { RunContext } from './options.ts';
import { runDurationRule, runUsageError } from './usage-error.ts';

/**
 * Describes the program's data from `--keep`, `--from`, `--exclude`, `--before-save`, `--backup-key`, `--save`
 * and `--load`. @throws CliError, ERR_BAD_ARGUMENT
 */
export async function parseDataOptions(
  context: RunContext,
  runDirectory: RunDirectory,
): Promise<DataOptions | null> {
  const { options, terminal } = context;
  const copied = options.from;
  const given = [...options.keep, ...copied];
  if (copied.length > 0 && (given.length > copied.length || !options.local)) {
    throw runUsageError(
      '--from starts an additional instance, so it needs --local and cannot be combined with --keep',
    );
  }
  const commands = parseSaveCommands(options, given.length > 0);
  const { backupKey: keyFile = null, beforeSave: beforeSaveCommand = null } = options;
  const excludedPaths = options.exclude.map(parseExcluded);
  if (excludedPaths.length > 0 && given.length === copied.length) {
    throw runUsageError(`--exclude needs --keep, as in: ${example}`);
  }
  const { keptObjectBytesMax } = await import('../../../agent/supervisor/index.ts');
  const cwd = terminal.env['DOOZER_RUN_CWD'] ?? process.cwd();
  if (given.length === 0) {
    const stray =
      beforeSaveCommand !== null ? '--before-save' : keyFile !== null ? '--backup-key' : null;
    if (stray === null)
      return (
        commands && { directories: () => [], commands: { ...commands, cwd }, beforeSaveCommand }
      );
    throw runUsageError(`${stray} needs --keep, as in: ${example}`);
  }
  const [{ parseBackupKey, seal, unseal }, { openStore, withCheckedClaims }] = await Promise.all([
    import('../../../server/backup/index.ts'),
    import('../../../io/object-store/index.ts'),
  ]);
  const readKey = (file: string): Promise<Uint8Array> =>
    readFile(file).catch(({ code }: NodeJS.ErrnoException) => {
      const reason = code === 'ENOENT' ? 'it does not exist' : code;
      throw runUsageError(`cannot read --backup-key "${showFileName(file)}": ${reason}`);
    });
  const key = keyFile === null ? null : parseBackupKey(await readKey(keyFile), keyFile);
  const encryption = {
    keyFingerprint: key?.fingerprint ?? null,
    seal: (name: string, body: Uint8Array) => seal(name, body, key),
    unseal: (name: string, bytes: Uint8Array) => unseal(name, bytes, key, keptObjectBytesMax),
  };
  const directories = await Promise.all(
    given.map(async (text) => {
      const [, path, url] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
      if (path === undefined || url === undefined) {
        throw runUsageError(
          `invalid --${copied.length > 0 ? 'from' : 'keep'} ${truncateForMessage(text)}: expected a directory and a store, as in: ${example}`,
        );
      }
      // A relative store path is also resolved against the original working directory.
      const isDirectory = !/^[a-z][a-z0-9+.-]*:\/\//i.test(url);
      const store = await openStore(isDirectory ? resolve(cwd, url) : url).catch((error: Error) => {
        throw runUsageError(`--keep ${truncateForMessage(path)}: ${error.message}`);
      });
      const isCopy = copied.length > 0;
      return {
        root: resolveExisting(resolve(cwd, path)),
        excludedPaths,
        store,
        isBucket: url.startsWith('s3:'),
        sealing: encryption,
        isCopy,
      };
    }),
  );
  checkKeptDirectories(directories, runDirectory);
  return {
    directories: (log) =>
      directories.map((spec) => {
        const warning = `${spec.store.name} ignores conditional writes, so it cannot reject two machines that save at the same moment; use --one, or a store that supports them`;
        return { ...spec, store: withCheckedClaims(spec.store, () => log(warning)) };
      }),
    commands: null,
    beforeSaveCommand,
  };
}

/** Returns `--unsaved-wait`, or `null` if it was not given. @throws CliError */
export function parseUnsavedWait(
  options: RunContext['options'],
  data: DataOptions | null,
): number | null {
  const waitMs = parseOptionalDuration(options.unsavedWait, '--unsaved-wait', runDurationRule);
  if (waitMs === null || (data !== null && options.one)) return waitMs;
  throw runUsageError('--unsaved-wait needs --one, and --keep or --save');
}

/**
 * Converts an `--exclude` path to the form that is stored in a saved directory: relative, with one
 * character per byte.
 */
function parseExcluded(text: string): string {
  const path = normalize(text).replace(/\/+$/, '');
  if (isAbsolute(text) || ['.', '..'].includes(path.split('/')[0] ?? '') || /[*?]/.test(path)) {
    throw runUsageError(
      `--exclude ${truncateForMessage(text)}: expected a relative path inside the --keep directory, without wildcards`,
    );
  }
  return Buffer.from(path).toString('latin1');
}

/** Returns `--save` and `--load`, or `null` if neither was given. @throws CliError */
function parseSaveCommands(options: RunContext['options'], isStored: boolean) {
  const [save, load] = [options.save || null, options.load || null];
  if (!save && !load) return null;
  if (isStored) throw runUsageError('--save and --load cannot be combined with --keep or --from');
  if (load && !options.one) {
    throw runUsageError('--load needs --one, which records the machine that has the latest data');
  }
  if (!save || (!load && options.one)) {
    throw runUsageError(
      '--save and --load must be used together, so that the next machine can load the saved data',
    );
  }
  return { save, load: load ?? null };
}

/**
 * Checks that no `--keep` directory contains another one, its own store or the run's state, and that
 * no two share a store.
 */
function checkKeptDirectories(
  places: readonly KeptDirectorySpec[],
  runDirectory: RunDirectory,
): void {
  const stateDirectory = resolveExisting(runDirectory.path);
  for (const [i, { root, store }] of places.entries()) {
    if (isWithin(stateDirectory, root)) {
      throw runUsageError(
        `--keep ${root}: contains the run's state directory, ${stateDirectory}; choose another directory, or use --state`,
      );
    }
    if (isWithin(resolveExisting(store.name), root)) {
      throw runUsageError(`--keep ${root}: contains its own store, ${store.name}`);
    }
    for (const other of places.slice(i + 1)) {
      if (isWithin(root, other.root) || isWithin(other.root, root)) {
        throw runUsageError(
          `--keep: ${root} and ${other.root} are nested; keep only the outer one`,
        );
      }
      if (store.name === other.store.name) {
        throw runUsageError(
          `--keep: ${root} and ${other.root} need separate stores, such as ${store.name}/2`,
        );
      }
    }
  }
}

const example = '--keep /srv/shop=s3://bucket/shop';

const isWithin = (inner: string, outer: string): boolean =>
  inner === outer || inner.startsWith(outer.endsWith(sep) ? outer : outer + sep);

/** Resolves the symlinks in the part of the path that exists. */
function resolveExisting(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    const parent = dirname(path);
    return parent === path ? path : join(resolveExisting(parent), path.slice(parent.length));
  }
}
