// Archives whose bytes depend only on the contents of their files, and not on the user or the time.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../lib/files.mjs';
import { run } from './run.mjs';

/** Returns the time that all files get, in seconds: that of the commit, or else the current one. */
export function findSourceDate() {
  process.env.SOURCE_DATE_EPOCH ||= existsSync(join(top, '.git'))
    ? run('git', ['log', '-1', '--format=%ct'], { cwd: top }).trim()
    : String(Math.floor(Date.now() / 1000));
  return Number(process.env.SOURCE_DATE_EPOCH);
}

export const hashFile = (path) => createHash('sha256').update(readFileSync(path)).digest('hex');

/** Archives `names` in `directory`, with compression if `file` ends in .gz. Needs GNU tar. */
export function writeTarball(file, directory, ...names) {
  run('tar', [
    ...['--create', '--auto-compress', `--file=${file}`, `--directory=${directory}`],
    ...['--format=gnu', '--sort=name', `--mtime=@${findSourceDate()}`, '--hard-dereference'],
    ...['--owner=0', '--group=0', '--numeric-owner', ...names],
  ]);
}
