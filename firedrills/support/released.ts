import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as library from '../../src/client/connect/index.ts';

export type Release = {
  readonly version: string;
  /** Also the name of its directory in test/released. */
  readonly commit: string;
  /** The latest behaviour version that it knows. */
  readonly behaviourVersion: number;
};

/** All releases, oldest first. */
export const releases: readonly Release[] = [
  { version: '0.1.0', commit: 'f57724b', behaviourVersion: 2 },
  { version: '0.2.0', commit: 'aa046db', behaviourVersion: 3 },
  { version: '0.3.0', commit: '3ff663f', behaviourVersion: 4 },
  { version: '0.4.0', commit: 'b92d714', behaviourVersion: 5 },
  { version: '0.5.0', commit: 'f467700', behaviourVersion: 6 },
  { version: '0.6.0', commit: 'ab558d5', behaviourVersion: 7 },
  { version: '0.7.0', commit: 'e07c41b', behaviourVersion: 8 },
  { version: '0.8.0', commit: '9fe379f', behaviourVersion: 8 },
];

/**
 * Installs the package of `release` as a dependency of the project in `directory` and returns its path. It uses the
 * dependencies installed in `top`, this repository, so no registry is needed.
 */
export function installRelease(
  top: string,
  directory: string,
  { commit, version }: Release,
): string {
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

/** Imports the client library of the package in `installed`. */
export function releasedLibrary(installed: string): Promise<typeof library> {
  const { exports } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'));
  return import(pathToFileURL(join(installed, exports['.'].default)).href);
}
