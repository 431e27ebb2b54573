import { join } from 'node:path';
import { type Lease, leaseFractions } from '../run-state/index.ts';
import { programLockName } from './machine-lock.ts';
import { hasProcFileSystem, isAlive, readProcess, sendSignal } from './processes.ts';
import type { RunDirectory } from './run-directory.ts';
import { trySpawn } from './try-spawn.ts';
import { type ProcessId, parseProcessId } from './watchdog.ts';

/**
 * Kills the program and its `--save` command shortly before the lease can expire, even if no
 * supervisor is left to do so. It follows the renewals in the file `lock`, which it reads twice
 * because a read can be torn. Its clock is /proc/uptime, like that of the lease.
 *
 * The victims are the processes with the run's marker or its socket, and their sessions and
 * descendants. All are stopped before any is killed, so that no child loses its parent and escapes.
 */
const script = `trap '' HUP INT QUIT TERM USR1 USR2
name=$1 file=$2 token=$3 end=$4 margin=$5 hash=$6 socket=$7
while :; do
  read -r clock line </proc/uptime
  line= again=
  { read -r line <"$file"; read -r again <"$file"; } 2>/dev/null
  case $line in *"\\"token\\":$token,"*'"endMs":'*)
    next=\${line##*'"endMs":'}
    next=\${next%%[!0-9]*}
    [ "$line" = "$again" ] && [ "$next" -gt "$end" ] && end=$next
  esac
  left=$((end - margin - \${clock%.*} * 1000 - (1\${clock#*.} - 100) * 10))
  [ $left -le 0 ] && [ "$line" = "$again" ] && break
  [ $left -gt 990 ] && left=990
  [ $left -lt 10 ] && left=10
  left=$((1000 + left))
  sleep "0.\${left#1}" 2>/dev/null || sleep 1
done
inode=$(grep -F " @$socket" /proc/net/unix | { read -r a a a a a a inode a; echo "$inode"; })
found=' '
add() {
  case $found in *" $1 "*) ;; *) kill -STOP "$1" 2>/dev/null && found="$found$1 " grew=1 ;; esac
}
for path in $(grep -ls -e "doozer-run-$hash" -e "doozer-command-$hash" /proc/[0-9]*/environ) \\
  $(ls -l /proc/[0-9]*/fd/3 2>/dev/null | grep -F "socket:[$inode]" | grep -o '/proc/[0-9]*/'); do
  path=\${path#/proc/}
  add "\${path%%/*}"
done
[ "$found" = ' ' ] && exit
grew=1
while [ -n "$grew" ]; do
  grew=
  for row in $(cat /proc/[0-9]*/stat 2>/dev/null | sed -n 's/^\\([0-9]*\\) .*) . \\([0-9]*\\) [0-9]* \\([0-9]*\\) .*/\\1,\\2,\\3/p'); do
    parent=\${row#*,}
    case $found in *" \${parent%,*} "* | *" \${row##*,} "*) add "\${row%%,*}" ;; esac
  done
done
kill -9 $found 2>/dev/null
echo "doozer: killed $name, because its lock was not renewed in time" >&2`;

const file = 'lease-watchdog';
/** The watchdog acts a little later than the supervisor, which can also report the reason. */
const marginFraction = leaseFractions.kill * 0.8;

/** The supervisor's handle on the process that enforces the lease. */
export class LeaseWatchdog {
  readonly #runDirectory: RunDirectory;
  /** Starts as the predecessor's process, which keeps watching until it is replaced. */
  #process: ProcessId | null;
  #lease: Lease | null = null;
  /** False if the process knows only the end of `#lease`, and does not read the renewals. */
  #isFollowing = false;

  constructor(runDirectory: RunDirectory) {
    this.#runDirectory = runDirectory;
    this.#process = parseProcessId(runDirectory.readFirstLine(file) ?? '');
  }

  /** Ensures that a process watches this lease. `isStored` is false if the disk lacks its renewal. */
  watch(lease: Lease, isStored: boolean, nowMs: number): void {
    if (!hasProcFileSystem || lease.endMs - nowMs <= lease.lengthMs * leaseFractions.kill) return;
    const isInformed =
      this.#lease?.token === lease.token &&
      ((isStored && this.#isFollowing) || this.#lease.endMs === lease.endMs);
    if (isInformed && this.#process !== null && isAlive(this.#process)) return;
    const run = this.#runDirectory;
    const marker = run.processMarker();
    const args = [
      run.name,
      isStored ? join(run.path, 'lock') : '/dev/null',
      lease.token,
      lease.endMs,
      Math.ceil(lease.lengthMs * marginFraction),
      marker.slice('doozer-run-'.length),
      programLockName(marker),
    ];
    const title = `doozer run ${run.name}: lease watchdog`;
    const child = trySpawn(
      ['/bin/sh', '-c', 'eval "$DOOZER_RUN_LOOP"', title, ...args.map(String)],
      {
        cwd: '/',
        env: {
          PATH: `${process.env['PATH'] ?? ''}:/bin:/usr/bin`,
          LC_ALL: 'C',
          DOOZER_RUN_LOOP: script,
        },
        detached: true,
        stdio: ['ignore', 'ignore', 'inherit'],
      },
    );
    // The next call retries.
    if (child?.pid === undefined) return;
    child.unref();
    this.kill();
    this.#process = readProcess(child.pid);
    this.#lease = lease;
    this.#isFollowing = isStored;
    run.writeFirstLine(file, `${child.pid} ${this.#process?.start}`);
  }

  /** Call only when no process of the program or of its commands is left. */
  kill(): void {
    // Its process group includes the `sleep`.
    if (this.#process !== null && isAlive(this.#process)) sendSignal(-this.#process.pid, 'SIGKILL');
    this.#process = null;
    this.#lease = null;
  }
}
