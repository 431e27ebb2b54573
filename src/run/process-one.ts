import { supervisorShellEnvironment } from './environment.ts';
import { lineOf } from './second.ts';

/**
 * Process 1 of a container inherits all orphans, has to collect them when they end, and takes every signal. Node collects only
 * its own children, a shell all. It starts the keeper, and again when that is killed; the keeper's end is the container's.
 */
const script = `pass() { kill -TERM "$keeper"; }
trap pass INT QUIT TERM
trap '' HUP USR1
while :; do
  (eval "exec $DOOZER_RUN_AGAIN") &
  keeper=$!
  while kill -0 "$keeper" 2>/dev/null; do
    wait "$keeper"
    code=$?
  done
  [ "$code" -le 128 ] && exit "$code"
  export DOOZER_RUN_SECOND=1
done`;

type Execve = (file: string, args: readonly string[], env: NodeJS.ProcessEnv) => never;

/**
 * Puts a shell in the place of this process, if it is process 1, or the main one of a unit: systemd would end all with it.
 * `false`: orphans of a container stay, since its Node cannot do that, but 22.15 can.
 */
export function leaveProcessOne(again: readonly string[]): boolean {
  const isOfUnit = unitName() !== null && process.env['DOOZER_RUN_ALONE'] === undefined;
  if (process.pid !== 1 && !isOfUnit) return true;
  const { execve } = process as { readonly execve?: Execve };
  if (execve === undefined) return process.pid !== 1;
  const env = {
    ...supervisorShellEnvironment(),
    DOOZER_RUN_AGAIN: lineOf(again),
    DOOZER_RUN_ALONE: '1',
  };
  return execve('/bin/sh', ['sh', '-c', script, 'doozer run: process 1'], env);
}

/** The unit of systemd that runs this, if `doozer run -unit` printed it. */
export const unitName = (): string | null => process.env['DOOZER_RUN_UNIT'] ?? null;

/** Whether somebody else starts this process again: the shell above, a container's engine, or systemd. */
export const isWatched = (): boolean =>
  unitName() !== null ||
  process.pid === 1 ||
  process.env['DOOZER_RUN_ALONE'] !== undefined ||
  process.env['SYSTEMD_EXEC_PID'] === String(process.pid);
