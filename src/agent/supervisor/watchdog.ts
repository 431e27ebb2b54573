import { quoteForShell } from '../../base/index.ts';
import { supervisorShellEnvironment } from './environment.ts';
import { isAlive, type ProcessInfo, readProcess, signalIfAlive } from './processes.ts';
import type { RunDirectory } from './run-directory.ts';
import { trySpawn } from './try-spawn.ts';

/**
 * The number of consecutive checks without a new heartbeat after which a process is killed. A stall
 * of the checker resets the count.
 */
const missedHeartbeatsMax = 10;

/**
 * The watchdog. It is a shell script because another Node process would take 50 MB. It runs in the
 * run directory, checks the supervisor twice a second, and restarts it if it has exited or is
 * unresponsive. It reads the time from /proc/uptime, which cannot be set.
 *
 * `started N` sets `started` to the start time of process N, or to nothing if it has exited.
 */
const script = `trap 'echo stop 1<>order' INT QUIT TERM
trap '' HUP USR1 USR2
started() {
  line= started=
  { read -r line <"/proc/$1/stat"; } 2>/dev/null
  set -- \${line##*) }
  case $1 in '' | X | Z) ;; *) started=\${20} ;; esac
}
clock() {
  read -r clock line </proc/uptime
  clock=\${clock%.*}\${clock#*.}
}
started $$
mine=$started child= born= waited=0 fails=0 silent=0 seen=
clock
while :; do
  last=$clock
  echo "$$ $mine $last" 1<>second || last=0
  sleep 0.5 2>/dev/null || sleep 1
  clock
  late=$((clock - last > 200))
  read -r pid start beat line <keeper || exit
  [ "$beat" = end ] && exit
  started "$pid"
  if [ "$started" = "$start" ]; then
    fails=0 child=
    if [ "$beat" != "$seen" ] || [ $late = 1 ]; then
      seen=$beat silent=0
    else
      silent=$((silent + 1))
      if [ $silent -ge ${missedHeartbeatsMax} ] && kill -9 "$pid" && [ $silent = ${missedHeartbeatsMax} ]; then
        echo "doozer: killed supervisor $pid, which did not respond for ${missedHeartbeatsMax / 2} s; a new one takes over" >&2 &
      fi
    fi
    continue
  fi
  if [ -n "$child" ]; then
    started "$child"
    if [ -n "$started" ] && [ "$started" = "$born" ]; then
      waited=$((waited + 1 - late))
      [ $waited -lt 60 ] && continue
      kill -9 "$child"
    fi
    fails=$((fails + 1))
    [ $fails -gt 3 ] && sleep $((fails < 30 ? fails : 30))
  fi
  (
    cd "$DOOZER_RUN_CWD" 2>/dev/null || cd /
    export DOOZER_RUN_SECOND="$$ $mine"
    eval "exec $DOOZER_RUN_AGAIN"
  ) &
  child=$! waited=0 silent=0
  started "$child"
  born=$started
done`;

/**
 * Variables that the supervisor and the watchdog use internally. They are removed from the
 * program's environment.
 */
export const supervisorVariables = [
  'DOOZER_RUN_AGAIN',
  'DOOZER_RUN_ALONE',
  'DOOZER_RUN_CWD',
  'DOOZER_RUN_LOOP',
  'DOOZER_RUN_SECOND',
  'DOOZER_RUN_STOP',
  'DOOZER_RUN_UNIT',
] as const;

export type ProcessId = Pick<ProcessInfo, 'pid' | 'start'>;

/** The supervisor's handle on the watchdog, which it starts and monitors. */
export class Watchdog {
  readonly #runDirectory: RunDirectory;
  readonly #env: Readonly<Record<string, string | undefined>>;
  #process: ProcessId | null;
  #lastHeartbeat = '';
  #missedHeartbeats = 0;

  /** `restartCommand` is the command that starts this supervisor. */
  constructor(runDirectory: RunDirectory, restartCommand: readonly string[], cwd: string) {
    this.#runDirectory = runDirectory;
    this.#env = {
      ...supervisorShellEnvironment(),
      DOOZER_RUN_AGAIN: toShellLine(restartCommand),
      DOOZER_RUN_CWD: cwd,
      DOOZER_RUN_LOOP: script,
    };
    const starter = parseProcessId(process.env['DOOZER_RUN_SECOND'] ?? '');
    const before = parseProcessId(runDirectory.readFirstLine('second') ?? '');
    this.#process = starter !== null && isAlive(starter) ? starter : null;
    // A leftover watchdog would restart the supervisor with an outdated command line.
    if (before !== null && before.pid !== this.#process?.pid) signalIfAlive(before, 'SIGKILL');
  }

  /** Call twice a second. */
  ensureRunning(isOnTime: boolean): void {
    if (this.#process === null || !isAlive(this.#process)) return this.#start();
    const heartbeat = this.#runDirectory.readFirstLine('second') ?? '';
    if (heartbeat !== this.#lastHeartbeat || !isOnTime) this.#missedHeartbeats = 0;
    else this.#missedHeartbeats += 1;
    this.#lastHeartbeat = heartbeat;
    if (this.#missedHeartbeats >= missedHeartbeatsMax) signalIfAlive(this.#process, 'SIGKILL');
  }

  kill(): void {
    if (this.#process !== null) signalIfAlive(this.#process, 'SIGKILL');
    this.#process = null;
  }

  #start(): void {
    // Pass the script in the environment to keep it out of the process list.
    const title = `doozer run ${this.#runDirectory.name}: watchdog`;
    const child = trySpawn(['/bin/sh', '-c', 'eval "$DOOZER_RUN_LOOP"', title], {
      cwd: this.#runDirectory.path,
      env: this.#env,
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit'],
    });
    // The next check retries.
    if (child?.pid === undefined) return;
    this.#process = readProcess(child.pid);
    this.#missedHeartbeats = 0;
    child.unref();
    const startedAtMs = performance.now();
    child.once('exit', () => {
      const exitedQuickly = performance.now() - startedAtMs < 1000;
      if (this.#process?.pid === child.pid && !exitedQuickly) this.#start();
    });
  }
}

/**
 * Crashes this process after an unexpected error, without stopping the run. Its successor then
 * takes over the program and the lock.
 */
export function crashSupervisor(error: unknown): Promise<never> {
  return new Promise(() => {
    setImmediate(() => {
      throw error;
    });
  });
}

export function parseProcessId(text: string): ProcessId | null {
  const [pid, start = ''] = text.split(' ');
  return Number(pid) > 1 && start !== '' ? { pid: Number(pid), start } : null;
}

/** Quotes and joins words for a shell. */
export const toShellLine = (words: readonly string[]): string => words.map(quoteForShell).join(' ');
