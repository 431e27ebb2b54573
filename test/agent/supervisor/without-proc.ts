// Imitates macOS on Linux: a mount namespace hides /proc, `process.platform` is "darwin", and `ps` takes macOS's options.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { launcher } from '../../cli/program.ts';
import { canRun, hasPrograms } from '../../support/programs.ts';

const unshare = [process.getuid?.() === 0 ? '-m' : '-Urm', 'sh', '-c'];
/** Moves /proc to the directory `$0`. */
const hide = 'mount --rbind /proc "$0" && mount -t tmpfs none /proc && exec "$@"';

export const canHideProc =
  hasPrograms('ps') && canRun('unshare', ...unshare, hide, tmpdir(), 'true');

/** The real `ps` needs /proc, so it runs in a separate namespace where /proc is visible again. */
const ps = `#!/bin/sh
for word; do
  shift
  case $word in
    -E) word=e ;;
    *=,*) echo "ps: a heading extends to the end of its argument" >&2; exit 1 ;;
  esac
  set -- "$@" "$word"
done
PATH=\${PATH#*:} exec unshare -m sh -c 'mount -n -c --rbind "$0" /proc && exec ps "$@"' "\${0%/*}/proc" "$@"
`;

/** Its path is fixed, because a program has a separate code cache for each value of NODE_OPTIONS. */
const preload = fileURLToPath(new URL('darwin.cjs', import.meta.url));

/** Like `startProgram`, on the imitated system. */
export function startWithoutProc(words: readonly string[], { env = {} } = {}) {
  const bin = mkdtempSync(join(tmpdir(), 'doozer-ps-'));
  mkdirSync(join(bin, 'proc'));
  writeFileSync(join(bin, 'ps'), ps, { mode: 0o755 });
  const system = {
    PATH: `${bin}:${process.env['PATH']}`,
    NODE_OPTIONS: `--require ${JSON.stringify(preload)}`,
    // Without /proc, the loader cannot find the libraries of a relocatable Node.
    LD_ORIGIN_PATH: dirname(process.execPath),
  };
  const line = [...unshare, hide, join(bin, 'proc'), process.execPath, launcher, ...words];
  const child = spawn('unshare', line, { env: { ...process.env, ...system, ...env } });
  onTestFinished(() => {
    child.kill('SIGKILL');
    rmSync(bin, { recursive: true, force: true });
  });
  const said = { output: '', errors: '' };
  child.stdout.on('data', (chunk) => {
    said.output += chunk;
  });
  child.stderr.on('data', (chunk) => {
    said.errors += chunk;
  });
  const exit = once(child, 'close').then(([code, signal]) => ({ code, signal }));
  return { child, said, exit };
}
