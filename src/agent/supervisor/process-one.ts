import { setImmediate as nextTurn } from 'node:timers/promises';
import { supervisorShellEnvironment } from './environment.ts';
import { lineOf } from './second.ts';

/**
 * Process 1 of a container inherits all orphans, has to collect them when they end, and takes every signal. Node collects only
 * its own children, a shell all. It starts the keeper, and again when that is killed; the keeper's end is the container's.
 *
 * A keeper that is still starting dies of SIGTERM. DOOZER_RUN_STOP therefore passes the stop on to its successor. A trap
 * interrupts `wait`, whose status is then not the keeper's; a repeated `wait` gives 127 if the first did collect the keeper.
 */
const script = `keeper=
pass() { caught=1; [ -z "$keeper" ] || kill "-$1" "$keeper" 2>/dev/null; }
trap 'export DOOZER_RUN_STOP=1; pass TERM' INT QUIT TERM
for name in HUP USR1 USR2 WINCH; do trap "pass $name" "$name"; done
while :; do
  known=$DOOZER_RUN_STOP
  (eval "exec $DOOZER_RUN_AGAIN") &
  keeper=$!
  [ "$known" = "$DOOZER_RUN_STOP" ] || pass TERM
  caught=
  wait "$keeper"
  code=$?
  while [ -n "$caught" ] && [ "$code" -gt 128 ]; do
    caught=
    wait "$keeper" 2>/dev/null
    next=$?
    [ "$next" = 127 ] || code=$next
  done
  keeper=
  [ "$code" -le 128 ] && exit "$code"
  export DOOZER_RUN_SECOND=1
done`;

/** Whether the shell above received a stop signal before it started this process. */
export const isStopPending = (): boolean => process.env['DOOZER_RUN_STOP'] !== undefined;

type Execve = (file: string, args: readonly string[], env: NodeJS.ProcessEnv) => never;

/**
 * Puts a shell in the place of this process, if it is process 1, or the main one of a unit: systemd would end all with it.
 * `false`: orphans of a container stay, since its Node cannot do that, but 22.15 can.
 */
export async function leaveProcessOne(again: readonly string[]): Promise<boolean> {
  const isOfUnit = unitName() !== null && process.env['DOOZER_RUN_ALONE'] === undefined;
  if (process.pid !== 1 && !isOfUnit) return true;
  const { execve } = process as { readonly execve?: Execve };
  if (execve === undefined) return process.pid !== 1;
  const env = {
    ...supervisorShellEnvironment(),
    DOOZER_RUN_AGAIN: lineOf(again),
    DOOZER_RUN_ALONE: '1',
  };
  // Node queues signals for the event loop, and execve would discard them. The second turn follows a poll.
  await nextTurn();
  await nextTurn();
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
