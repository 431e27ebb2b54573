import { spawnSync } from 'node:child_process';
import { createNpmEnv } from '../lib/npm-env.mjs';

const sources = {
  'dpkg-deb': 'the package dpkg',
  gpgv: 'the package gpgv',
  micromamba: 'micromamba',
  readelf: 'the package binutils',
};

/** Runs a program and returns its output. @throws with its errors if it fails. */
export function run(command, args, { cwd, env } = {}) {
  const { error, status, stderr, stdout } = spawnSync(command, args, {
    cwd,
    env: { ...createNpmEnv(), LC_ALL: 'C', ...env },
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
  });
  if (status === 0) return stdout;
  if (error?.code === 'ENOENT')
    throw new Error(`${command} is not on the PATH; install ${sources[command] ?? 'it'}`);
  throw new Error(`"${command} ${args.join(' ')}" failed:\n${error?.message ?? stderr.trim()}`);
}
