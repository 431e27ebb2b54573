import { execFileSync, spawnSync } from 'node:child_process';
import { closeSync, constants, fchmodSync, openSync, rmSync } from 'node:fs';
import { trySpawn } from '../try-spawn.ts';

const blockBytes = 64 * 1024;
const blocksPerOpen = 512;
/**
 * The pipe size to request. It is modest because Linux shrinks new pipes once a user's pipes total
 * 64 MiB.
 */
const pipeBytes = 512 * 1024;

/**
 * The maximum number of bytes that the relay process appends to a file before it reopens the path.
 */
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
  readonly pipeWriteFd: number;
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
  const first = spawnRelay(pipe.read, file, title);
  if (first === null) {
    closeSync(pipe.read);
    closeSync(pipe.write);
    return null;
  }
  // Keep the read end open, so that the program gets no SIGPIPE while a killed relay process is
  // replaced.
  const supervise = async (): Promise<void> => {
    let relay: Promise<boolean> | null = first;
    while (relay !== null && (await relay)) relay = spawnRelay(pipe.read, file, title);
    closeSync(pipe.read);
  };
  return { pipeWriteFd: pipe.write, exited: supervise() };
}

/** Resolves when the relay exits, with true if it was killed. Returns null if it cannot start. */
function spawnRelay(input: number, file: string, title: string): Promise<boolean> | null {
  const child = trySpawn(['/bin/sh', '-c', 'eval "$LOOP"', title], {
    cwd: '/',
    env: { ...relayEnv(), LOOP: script, SPOOL: file },
    detached: true,
    stdio: [input, 'ignore', 'ignore'],
  });
  if (child?.pid === undefined) return null;
  const { pid } = child;
  child.unref();
  return new Promise((resolve) => {
    child.once('exit', (_status, signal) => {
      if (signal !== null) killGroup(pid);
      resolve(signal !== null);
    });
  });
}

/** A dd that outlived its shell would compete with the next relay, and reorder the output. */
function killGroup(leader: number): void {
  try {
    process.kill(-leader, 'SIGKILL');
  } catch {
    // No process is left in the group.
  }
}

/**
 * Node discards what a pipe has not accepted at `process.exit()`, and a pipe holds 64 KiB by default.
 * Node has no fcntl, so this needs Perl. Best effort.
 */
function enlargePipe(fd: number): void {
  const setPipeSize = 1031;
  spawnSync('perl', ['-e', `fcntl STDOUT, ${setPipeSize}, ${pipeBytes}`], {
    env: relayEnv(),
    stdio: ['ignore', fd, 'ignore'],
  });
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
    if (process.platform === 'linux') {
      // A program that drops root privileges must still be able to open /dev/stderr. The wide mode
      // is safe because the pipe is already unlinked.
      fchmodSync(pipe.write, 0o622);
      enlargePipe(pipe.write);
    }
    return pipe;
  } catch {
    return null;
  }
}
