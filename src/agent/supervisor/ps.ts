// Lists processes with `ps`, for systems without /proc such as macOS.
import { spawnSync } from 'node:child_process';

/** `ps` can fail for a moment: the system is out of processes, or a Ctrl-C reached it too. */
const attemptsMax = 3;

/** Returns all processes, or only the one with `pid`. Zombies are left out. */
export function listProcessesWithPs(pid?: number) {
  const selection = pid === undefined ? ['-A'] : ['-p', String(pid)];
  return ps(selection, ['pid', 'ppid', 'pgid', 'stat', 'lstart']).flatMap((line) => {
    const [id, parent, group, state = 'Z', ...date] = line.split(/\s+/);
    if (state.startsWith('Z')) return [];
    return {
      pid: Number(id),
      parent: Number(parent),
      group: Number(group),
      session: Number(group),
      // A single word, because the state files separate their fields with spaces.
      start: String(Date.parse(`${date.join(' ')} UTC`) / 1000),
      isStopped: state.startsWith('T'),
    };
  });
}

/** Returns the ids of the processes that have `word` among their arguments. */
export const pidsWithArgument = (word: string): readonly number[] =>
  pidsWhere(['-A'], (line) => line.split(' ').includes(word));

/** Returns the ids of the processes with `text` in their environment or their arguments. */
export const pidsWithEnvironment = (text: string): readonly number[] =>
  pidsWhere(['-A', process.platform === 'darwin' ? '-E' : '-e'], (line) => line.includes(text));

const pidsWhere = (options: readonly string[], matches: (line: string) => boolean): number[] =>
  ps(options, ['pid', 'args'])
    .filter(matches)
    .map((line) => Number.parseInt(line, 10));

function ps(options: readonly string[], columns: readonly string[]): readonly string[] {
  // One -o per column: POSIX reads everything after "=" as the heading.
  const args = ['-ww', ...options, ...columns.flatMap((column) => ['-o', `${column}=`])];
  // Every doozer process must read the same start time, whatever its locale and time zone.
  const env = { PATH: `${process.env['PATH'] ?? ''}:/bin:/usr/bin`, LC_ALL: 'C', TZ: 'UTC0' };
  let reason = '';
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const result = spawnSync('ps', args, { env, encoding: 'utf8', maxBuffer: Infinity });
    const isNoSuchProcess = options[0] === '-p' && result.status === 1;
    if (result.status === 0 || isNoSuchProcess) {
      return result.stdout.split('\n').flatMap((line) => line.trim() || []);
    }
    reason = result.error?.message ?? (result.stderr.trim() || `${result.signal ?? result.status}`);
  }
  throw new Error(`cannot list processes: there is no /proc, and ps failed: ${reason}`);
}
