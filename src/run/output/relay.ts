import { execFileSync } from 'node:child_process';
import { closeSync, constants, fchmodSync, openSync, rmSync } from 'node:fs';
import { spawned } from '../spawned.ts';

const blockBytes = 64 * 1024;
const blocksPerOpen = 512;

/** The most that a relay appends to a file before it opens the path again. */
export const relayBytesMax = blockBytes * blocksPerOpen;

/**
 * Appends its input to $SPOOL until end of file. With `bs`, dd writes each read at once, and `count`
 * makes the loop reopen the path, so the file can be rotated by renaming it. If the disk is full, the
 * loop discards input rather than block the program.
 */
const script = `trap '' HUP INT QUIT TERM USR1 USR2 XFSZ
umask 077
while :; do
  if report=$(exec dd bs=${blockBytes} count=${blocksPerOpen} 2>&1 >>"$SPOOL"); then
    case $report in 0+0*) exit ;; esac
  else
    IFS= read -r line || exit
    printf '%s\\n' "$line" >>"$SPOOL"
  fi
done`;

const relayEnv = (): Record<string, string> => ({
  PATH: `/usr/bin:/bin:${process.env['PATH'] ?? '/usr/local/bin'}`,
  LC_ALL: 'C',
});

export type Relay = {
  /** The write end of the pipe. The caller closes it after starting the program. */
  readonly fd: number;
  /** Resolves when every writer has closed the pipe and its content is in the file. */
  readonly exited: Promise<void>;
};

/**
 * Starts a process that copies a new pipe into `file` and outlives this one. `title` identifies it in
 * the process list. Returns null if the pipe or the process cannot be created.
 */
export function startRelay(file: string, title: string): Relay | null {
  const pipe = openPipe(`${file}.fifo`);
  if (pipe === null) return null;
  const child = spawned(['/bin/sh', '-c', 'eval "$LOOP"', title], {
    cwd: '/',
    env: { ...relayEnv(), LOOP: script, SPOOL: file },
    detached: true,
    stdio: [pipe.read, 'ignore', 'ignore'],
  });
  closeSync(pipe.read);
  if (child?.pid === undefined) {
    closeSync(pipe.write);
    return null;
  }
  child.unref();
  return { fd: pipe.write, exited: new Promise((resolve) => child.once('exit', () => resolve())) };
}

/** Node's own pipes are sockets, which a program cannot open as /dev/stderr. */
function openPipe(path: string): { readonly read: number; readonly write: number } | null {
  try {
    rmSync(path, { force: true });
    execFileSync('mkfifo', ['-m', '600', path], { env: relayEnv(), stdio: 'ignore' });
    // Opening one end blocks unless the other end is open.
    const both = openSync(path, constants.O_RDWR);
    const pipe = { read: openSync(path, 'r'), write: openSync(path, 'w') };
    closeSync(both);
    rmSync(path);
    // A program that drops root must still be able to open /dev/stderr. The pipe has no name any more.
    if (process.platform === 'linux') fchmodSync(pipe.write, 0o622);
    return pipe;
  } catch {
    return null;
  }
}
