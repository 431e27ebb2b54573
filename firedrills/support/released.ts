import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as library from '../../src/client/connect/index.ts';
import type * as stores from '../../src/client/stores/index.ts';

export const latestRelease = {
  version: '0.11.0',
  /** Also the name of its directory in test/released. */
  commit: 'b94cdcd',
  /** The latest behaviour version that it knows. */
  behaviourVersion: 9,
} as const;

/**
 * Installs the latest release as a dependency of the project in `directory` and returns its path. It uses the
 * dependencies installed in `top`, this repository, so no registry is needed.
 */
export function installRelease(top: string, directory: string): string {
  const { commit, version } = latestRelease;
  const archive = join(top, 'test', 'released', commit, `doozer-${version}.tgz`);
  return installArchive(top, directory, archive);
}

/** Like `installRelease`, for any file that `npm pack` has written. */
export function installArchive(top: string, directory: string, archive: string): string {
  const installed = join(directory, 'node_modules', 'doozer');
  mkdirSync(installed, { recursive: true });
  execFileSync('tar', ['-xzf', archive, '--strip-components=1', '-C', installed]);
  symlinkSync(join(top, 'node_modules'), join(installed, 'node_modules'));
  return installed;
}

const readExports = (installed: string) =>
  JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')).exports;

/** Imports the client library of the package in `installed`. */
export const releasedLibrary = (installed: string): Promise<typeof library> =>
  import(pathToFileURL(join(installed, readExports(installed)['.'].default)).href);

/** 0.11.0 has neither. */
export const hasQueueAndStores = (installed: string): boolean =>
  './stores' in readExports(installed);

export const releasedStores = (installed: string): Promise<typeof stores> =>
  import(pathToFileURL(join(installed, readExports(installed)['./stores'].import.default)).href);
