import { ClusterError, quoteForShell } from '../../base/index.ts';
import { supervisorShellEnvironment } from './environment.ts';
import type { RunFolder } from './folder.ts';
import { isAlive, type Process, processAt, signalTo } from './processes.ts';
import { spawned } from './spawned.ts';

/** Looks in a row that find no new beat. Only those count before which the judge itself was on time. */
const silentLooks = 10;

/**
 * The second keeper: a shell, since another Node would take 50 MB. It stands in the run's folder, looks at the keeper twice a
 * second, and starts it again when it is gone or silent. Time is read from /proc/uptime, which nobody can set.
 *
 * `started N` puts the start of process N into `started`, or nothing when it has ended.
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
      if [ $silent -ge ${silentLooks} ] && kill -9 "$pid" && [ $silent = ${silentLooks} ]; then
        echo "doozer: killed supervisor $pid, which did not respond for ${silentLooks / 2} s; a new one takes over" >&2 &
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

/** Variables by which the keepers know each other. They are nothing to the program. */
export const keeperVariables = [
  'DOOZER_RUN_AGAIN',
  'DOOZER_RUN_ALONE',
  'DOOZER_RUN_CWD',
  'DOOZER_RUN_LOOP',
  'DOOZER_RUN_SECOND',
  'DOOZER_RUN_STOP',
  'DOOZER_RUN_UNIT',
] as const;

type Known = Pick<Process, 'pid' | 'start'>;

/** The second keeper as the first one sees it. */
export class SecondKeeper {
  readonly #folder: RunFolder;
  readonly #env: Readonly<Record<string, string | undefined>>;
  #known: Known | null;
  #beat = '';
  #silent = 0;

  /** `again`: the words that start this keeper. */
  constructor(folder: RunFolder, again: readonly string[], cwd: string) {
    this.#folder = folder;
    this.#env = {
      ...supervisorShellEnvironment(),
      DOOZER_RUN_AGAIN: lineOf(again),
      DOOZER_RUN_CWD: cwd,
      DOOZER_RUN_LOOP: script,
    };
    const starter = knownIn(process.env['DOOZER_RUN_SECOND'] ?? '');
    const before = knownIn(folder.read('second') ?? '');
    this.#known = starter !== null && isAlive(starter) ? starter : null;
    // It would start another line than this one.
    if (before !== null && before.pid !== this.#known?.pid) signalTo(before, 'SIGKILL');
  }

  /** To be called twice a second. */
  look(isOnTime: boolean): void {
    if (this.#known === null || !isAlive(this.#known)) return this.#start();
    const beat = this.#folder.read('second') ?? '';
    if (beat !== this.#beat || !isOnTime) this.#silent = 0;
    else this.#silent += 1;
    this.#beat = beat;
    if (this.#silent >= silentLooks) signalTo(this.#known, 'SIGKILL');
  }

  end(): void {
    if (this.#known !== null) signalTo(this.#known, 'SIGKILL');
    this.#known = null;
  }

  #start(): void {
    // Who lists processes is not shown all of the script.
    const title = `doozer run ${this.#folder.name}: second keeper`;
    const child = spawned(['/bin/sh', '-c', 'eval "$DOOZER_RUN_LOOP"', title], {
      cwd: this.#folder.path,
      env: this.#env,
      detached: true,
      stdio: ['ignore', 'inherit', 'inherit'],
    });
    // It is tried again at the next look.
    if (child?.pid === undefined) return;
    this.#known = processAt(child.pid);
    this.#silent = 0;
    child.unref();
    const startedAtMs = performance.now();
    child.once('exit', () => {
      const isSoon = performance.now() - startedAtMs < 1000;
      if (this.#known?.pid === child.pid && !isSoon) this.#start();
    });
  }
}

/**
 * What nobody has foreseen ends this process alone, as a kill would: whoever watches over it goes on with the program, and with
 * its lock. @throws ClusterError, which says why the run itself has to end.
 */
export function endAlone(error: unknown): Promise<never> {
  if (error instanceof ClusterError) throw error;
  return new Promise(() => {
    setImmediate(() => {
      throw error;
    });
  });
}

function knownIn(text: string): Known | null {
  const [pid, start = ''] = text.split(' ');
  return Number(pid) > 1 && start !== '' ? { pid: Number(pid), start } : null;
}

/** Words as a shell reads them. */
export const lineOf = (words: readonly string[]): string => words.map(quoteForShell).join(' ');
