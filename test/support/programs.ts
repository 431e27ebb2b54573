// Decides whether a test that needs another program runs, and names the missing programs after the run.
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';

/** Names the file in which the workers list what is missing. */
const listVariable = 'TEST_MISSING_LIST';
const isCi = process.env['CI'] !== undefined;

function reportMissing(name: string): void {
  const list = process.env[listVariable];
  if (list !== undefined) appendFileSync(list, `${name}\n`);
}

const isOnPath = (program: string): boolean =>
  (process.env['PATH'] ?? '').split(delimiter).some((path) => existsSync(join(path, program)));

/**
 * Returns whether to run a test that needs `name`, which the caller has looked for. In CI the test
 * always runs, so that it fails if `name` is missing.
 */
export function hasRequirement(name: string, isInstalled: boolean): boolean {
  if (isInstalled || isCi) return true;
  reportMissing(name);
  return false;
}

/** Like `hasRequirement`, for programs on the PATH: `it.runIf(hasPrograms('openssl'))`. */
export const hasPrograms = (...programs: string[]): boolean =>
  programs.map((program) => hasRequirement(program, isOnPath(program))).every(Boolean);

/**
 * Like `hasPrograms`, for a program that may lack a privilege or an option, which a trial with `args`
 * shows. A failed trial skips the test even in CI, whose containers may withhold the privilege.
 */
export function canRun(program: string, ...args: string[]): boolean {
  if (!isOnPath(program)) return hasRequirement(program, false);
  if (spawnSync(program, args, { stdio: 'ignore' }).status === 0) return true;
  reportMissing(`${program} (installed, but it failed a trial)`);
  return false;
}

/** The global set-up. Returns the function that prints the summary. */
export function setup(): (() => void) | undefined {
  // Each project of the configuration runs this set-up.
  if (process.env[listVariable] !== undefined) return undefined;
  const directory = mkdtempSync(join(tmpdir(), 'doozer-missing-'));
  const list = join(directory, 'list');
  appendFileSync(list, '');
  process.env[listVariable] = list;
  return () => {
    const names = [...new Set(readFileSync(list, 'utf8').split('\n').filter(Boolean))].sort();
    rmSync(directory, { recursive: true });
    if (names.length > 0) console.log(`Skipped the tests that need: ${names.join(', ')}\n`);
  };
}
