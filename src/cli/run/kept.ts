import { realpathSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, isAbsolute, join, normalize, resolve, sep } from 'node:path';
import type { Keeping, KeptPlace, RunFolder } from '../../agent/supervisor/index.ts';
import { shown } from '../../base/index.ts';
import { allGiven, isOn, lastGiven } from '../go-flags.ts';
import type { VerbContext } from '../verb.ts';
import { lastStartOf } from './last-start.ts';
import { misused } from './misused.ts';

/**
 * Builds the data sync from `-keep`, `-from`, `-exclude`, `-before-save`, `-backup-key`, `-save`
 * and `-load`. @throws CliError, ERR_BAD_ARGUMENT
 */
export async function keptOf(
  context: VerbContext,
  folder: RunFolder,
  env: Readonly<Record<string, string>>,
): Promise<Keeping | null> {
  const { flags, terminal } = context;
  const copied = allGiven(flags, 'from');
  const given = [...allGiven(flags, 'keep'), ...copied];
  if (copied.length > 0 && (given.length > copied.length || !isOn(flags, 'local'))) {
    throw misused(
      '-from starts an additional instance, so it needs -local and cannot be combined with -keep',
    );
  }
  const commands = commandsOf(flags, given.length > 0);
  const beforeSave = lastGiven(flags, 'before-save');
  const keyFile = lastGiven(flags, 'backup-key');
  const excluded = allGiven(flags, 'exclude').map(parseExcluded);
  if (excluded.length > 0 && given.length === copied.length) {
    throw misused(`-exclude needs -keep, as in: ${example}`);
  }
  const { Keeping, keptObjectBytesMax } = await import('../../agent/supervisor/index.ts');
  const cwd = terminal.env['DOOZER_RUN_CWD'] ?? process.cwd();
  const lastStart = isOn(flags, 'one') ? lastStartOf(context, folder.name) : null;
  const plan = { places: [], commands, beforeSave, cwd, env, lastStart };
  if (given.length === 0) {
    const stray = beforeSave !== null ? '-before-save' : keyFile !== null ? '-backup-key' : null;
    if (stray === null) return commands && new Keeping(folder, plan);
    throw misused(`${stray} needs -keep, as in: ${example}`);
  }
  const [{ keyOf, seal, unseal }, { openStore }] = await Promise.all([
    import('../../server/backup/index.ts'),
    import('../../io/object-store/index.ts'),
  ]);
  const key = keyFile === null ? null : keyOf(await readFile(keyFile), keyFile);
  const sealing = {
    keyFingerprint: key?.fingerprint ?? null,
    seal: (name: string, body: Uint8Array) => seal(name, body, key),
    unseal: (name: string, bytes: Uint8Array) => unseal(name, bytes, key, keptObjectBytesMax),
  };
  const places = await Promise.all(
    given.map(async (text) => {
      const [, path, url] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
      if (path === undefined || url === undefined) {
        throw misused(
          `invalid -${copied.length > 0 ? 'from' : 'keep'} ${shown(text)}: expected a directory and a store, as in: ${example}`,
        );
      }
      // A relative store path is also resolved against the original working directory.
      const isFolder = !/^[a-z][a-z0-9+.-]*:\/\//i.test(url);
      const store = await openStore(isFolder ? resolve(cwd, url) : url, terminal.env).catch(
        (error: Error) => {
          throw misused(`-keep ${shown(path)}: ${error.message}`);
        },
      );
      const isCopy = copied.length > 0;
      return {
        root: realOf(resolve(cwd, path)),
        excluded,
        store,
        isBucket: url.startsWith('s3:'),
        sealing,
        isCopy,
      };
    }),
  );
  checkPlaces(places, folder);
  return new Keeping(folder, { ...plan, places });
}

/** Returns the path in the form that saves use: relative, with one character per byte. */
function parseExcluded(text: string): string {
  const path = normalize(text).replace(/\/+$/, '');
  if (isAbsolute(text) || ['.', '..'].includes(path.split('/')[0] ?? '') || /[*?]/.test(path)) {
    throw misused(
      `-exclude ${shown(text)}: expected a relative path inside the kept directory, without wildcards`,
    );
  }
  return Buffer.from(path).toString('latin1');
}

/** Returns `-save` and `-load`, or `null` if neither was given. @throws CliError */
function commandsOf(flags: VerbContext['flags'], isStored: boolean) {
  const [save, load] = ['save', 'load'].map((name) => lastGiven(flags, name) || null);
  if (!save && !load) return null;
  if (isStored) throw misused('-save and -load cannot be combined with -keep or -from');
  if (load && !isOn(flags, 'one')) {
    throw misused('-load needs -one, which records the machine that has the latest data');
  }
  if (!save || (!load && isOn(flags, 'one'))) {
    throw misused(
      '-save and -load must be used together, so that the next machine can load the saved data',
    );
  }
  return { save, load: load ?? null };
}

/**
 * Checks that no kept directory contains another one, its own store or the run's state, and that
 * stores are not shared.
 */
function checkPlaces(places: readonly KeptPlace[], folder: RunFolder): void {
  const notes = realOf(folder.path);
  for (const [i, { root, store }] of places.entries()) {
    if (isWithin(notes, root)) {
      throw misused(
        `-keep ${root}: contains the run's state directory, ${notes}; choose another directory, or use -state`,
      );
    }
    if (isWithin(realOf(store.name), root)) {
      throw misused(`-keep ${root}: contains its own store, ${store.name}`);
    }
    for (const other of places.slice(i + 1)) {
      if (isWithin(root, other.root) || isWithin(other.root, root)) {
        throw misused(`-keep: ${root} and ${other.root} are nested; keep only the outer one`);
      }
      if (store.name === other.store.name) {
        throw misused(
          `-keep: ${root} and ${other.root} need separate stores, such as ${store.name}/2`,
        );
      }
    }
  }
}

const example = '-keep /srv/shop=s3://bucket/shop';

const isWithin = (inner: string, outer: string): boolean =>
  inner === outer || inner.startsWith(outer.endsWith(sep) ? outer : outer + sep);

/** Resolves the symlinks in the part of the path that exists. */
function realOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    const parent = dirname(path);
    return parent === path ? path : join(realOf(parent), path.slice(parent.length));
  }
}
