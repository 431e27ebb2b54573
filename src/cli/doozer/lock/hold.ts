import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClusterError, errorMessage, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { durationText, signalAfter } from '../../kit/arguments/durations.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { type ChildProgram, statusOfSignal } from '../../kit/process/child.ts';
import { type GuardProcess, startGuardProcess } from '../../kit/process/guard.ts';
import { prepareToPass } from '../../kit/process/inherited.ts';
import type { TerminatingSignal } from '../../kit/process/signals.ts';
import { untilAvailable } from '../reachable.ts';
import type { CommandContext } from '../subcommand.ts';
import { type Hold, waitForProgramEnd } from './hold-end.ts';

/** Describes how to acquire and release a lock or leadership. */
type HoldPlan<H extends Hold> = {
  readonly subcommand: 'lock' | 'elect';
  /** The description used in messages, such as `lock "/lock/a"`. */
  readonly lockDescription: string;
  /** The prefix of the environment variables that pass the path and token to the program. */
  readonly envPrefix: string;
  /** Resolves with `null` if another process holds it and this one should not wait. */
  readonly acquire: (
    client: Client,
    options: { readonly lengthMs: number; readonly signal: AbortSignal },
  ) => Promise<H | null>;
  /** True if `acquire` does not wait for a holder. */
  readonly isTry?: boolean;
  readonly release: (held: H) => Promise<void>;
  /** How long to hold it at least, counted from the program's start. */
  readonly minHoldMs?: number;
};
type HoldTimes = { readonly leaseLengthMs: number; readonly graceMs: number };

const defaultLengthMs = 15_000;
/**
 * How long to wait for the release after the program exits. If it takes longer, the lease expires
 * instead.
 */
const releaseTimeoutMs = 2000;

/** The help text that `lock` and `elect` share. */
export const holdHelp = `If the cluster is unavailable before the program starts, as at boot, doozer says so on standard error and keeps
trying until --timeout. A wrong secret or certificate is an error at once.

The program inherits doozer's open files, environment and working directory. Text that is not UTF-8 cannot be passed
on: such an argument is refused with status 126, and such a variable is left out with a warning.

SIGINT, SIGTERM, SIGHUP and SIGQUIT are forwarded to the program and all its descendants. doozer then releases only
when all of them have exited, and kills them after --grace. After SIGHUP or SIGQUIT that time starts when the program
itself exits. If the program exits without a signal, doozer releases at once and leaves its descendants running.
The program can prompt on the terminal. Ctrl-C counts as SIGINT, and Ctrl-Z has no effect.

If the cluster is unreachable until less than --grace of the lease is left, the program gets SIGTERM, and then SIGKILL
before the lease expires and another process can take over. If the file is deleted or the lease is revoked, the program
gets both signals at once. If doozer itself is killed, a small helper shell terminates the program in the same way.

Timely termination cannot be guaranteed if a process is paused, so guard the program's writes with the token. In the
cluster, use a transaction, as above. In other systems, reject any token that is lower than the highest one seen.

The exit status is the program's, or 128 plus the signal number if it was killed. It is 127 if the program does not
exist, 126 if it cannot be run, 123 if it was terminated because the lease was lost or about to expire, and 2 if doozer
failed or --timeout expired before the program started.`;

/** Returns an absolute path unchanged, and resolves a bare name against the directory `home`. */
export const resolveHoldDirectory = (name: string, home: string): string =>
  name.startsWith('/') ? name : `${home}/${name}`;

/** Returns the host name and process id, which identify this process in its lock file. */
export const describeThisProcess = (): string => `${hostname()} ${process.pid}`;

/** Returns `--length` and `--grace`, or their defaults. */
function parseHoldTimes({ graceMs, leaseLengthMs }: CommandContext): HoldTimes {
  const length = validateLeaseLength(leaseLengthMs ?? defaultLengthMs);
  const grace = Math.ceil(graceMs ?? length / 3);
  if (grace >= 0 && grace < length) return { leaseLengthMs: length, graceMs: grace };
  const bound = `must be less than --length, ${durationText(length)}`;
  throw new CliError(`Error: --grace ${durationText(grace)}: ${bound}`);
}

/** Validates `--length` and rounds it up to whole milliseconds. @throws CliError */
export function validateLeaseLength(lengthMs: number): number {
  const length = Math.ceil(lengthMs);
  const { leaseLengthMsMax: max, leaseLengthMsMin: min } = limits;
  if (length >= min && length <= max) return length;
  const bounds = `must be from ${durationText(min)} to ${durationText(max)}`;
  throw new CliError(`Error: --length ${durationText(length)}: ${bounds}`);
}

/** Returns the program and its arguments after `--`. */
function parseProgram(verb: string, [separator, ...command]: readonly string[]): readonly string[] {
  if (separator === '--' && command.length > 0) return command;
  const use = `doozer ${verb} NAME -- PROGRAM`;
  const line = `doozer: ${verb} needs "--" and a program after the name, as in: ${use}`;
  throw new CliError(line, status.usage);
}

/**
 * Acquires the lock or leadership, runs the program while forwarding signals to it, and then
 * releases it. Resolves with the exit status.
 */
export async function runWithHold<H extends Hold>(
  context: CommandContext,
  words: readonly string[],
  plan: HoldPlan<H>,
): Promise<number> {
  const { bootUri, terminal, uri } = context;
  const times = parseHoldTimes(context);
  const command = parseProgram(plan.subcommand, words);
  prepareToPass(command, context.printNotice);
  const waiting = new AbortController();
  const [any, stop] = [new AbortController(), new AbortController()];
  let signalled: TerminatingSignal | null = null;
  let child: ChildProgram | null = null;
  let guard: GuardProcess | null = null;
  let hasEnded = false;
  const releaseSignals = terminal.interceptSignals((signal) => {
    signalled = signal;
    if (child === null) waiting.abort();
    else if (!hasEnded) child.forwardSignal(signal);
    any.abort();
    if (signal === 'SIGTERM' || signal === 'SIGINT') stop.abort();
  });
  try {
    const held = await acquire(context, plan, times.leaseLengthMs, waiting.signal);
    if (held === null) {
      // Cron mails any output, so report this only on a terminal or as JSON.
      if (context.isJson || terminal.showProgressLine !== undefined) {
        context.printNotice(
          `doozer: ${plan.lockDescription} is held by another process; the program was not run`,
        );
      }
      return status.busy;
    }
    try {
      if (waiting.signal.aborted) throw waiting.signal.reason;
      const heldUntilMs = performance.now() + (plan.minHoldMs ?? 0);
      const env = {
        DOOZER_URI: uri,
        ...(bootUri && { DOOZER_BOOT_URI: bootUri }),
        [`${plan.envPrefix}_PATH`]: held.path,
        [`${plan.envPrefix}_TOKEN`]: String(held.token),
      };
      child = await terminal.startProgram(command, env, true);
      guard = child.identity && startGuardProcess(child.identity, times.graceMs);
      if (signalled !== null) child.sendSignal(signalled);
      const printNotice = (line: string): void =>
        context.printNotice(`doozer: ${plan.lockDescription} ${line}`);
      const running = { child, programName: command[0] ?? '', graceMs: times.graceMs, printNotice };
      const exit = await waitForProgramEnd(
        running,
        { abortedOnAnySignal: any.signal, abortedOnStopSignal: stop.signal },
        held,
        guard,
      );
      hasEnded = true;
      guard?.stop();
      await holdUntil(heldUntilMs, AbortSignal.any([any.signal, held.lost]));
      return exit;
    } finally {
      child?.stopTerminalHelpers();
      guard?.stop();
      await release(context, plan, times.leaseLengthMs, held);
    }
  } catch (error) {
    if (signalled !== null && child === null) return statusOfSignal(signalled);
    throw error;
  } finally {
    releaseSignals();
  }
}

async function holdUntil(endMs: number, signal: AbortSignal): Promise<void> {
  // One timer cannot wait longer than 24 days.
  for (let now = performance.now(); now < endMs && !signal.aborted; now = performance.now()) {
    await sleep(Math.min(endMs - now, 2 ** 30), null, { signal }).catch(() => null);
  }
}

/** Acquires the lock or leadership, giving up after `--timeout`. */
async function acquire<H extends Hold>(
  context: CommandContext,
  { lockDescription: description, acquire: take, isTry }: HoldPlan<H>,
  lengthMs: number,
  stopped: AbortSignal,
): Promise<H | null> {
  const { timeoutMs } = context;
  // The file of an attempt with an unknown outcome would look like another holder.
  const mayRepeat = ({ effect }: ClusterError): boolean => !isTry || effect === 'none';
  const deadline = timeoutMs === 0 ? null : signalAfter(timeoutMs);
  const signal = deadline === null ? stopped : AbortSignal.any([stopped, deadline]);
  try {
    return await untilAvailable(
      context,
      signal,
      (client) => take(client, { lengthMs, signal }),
      mayRepeat,
    );
  } catch (error) {
    if (deadline?.aborted !== true) throw error;
    throw new CliError(
      `Error: ${description} timeout: not acquired within ${durationText(timeoutMs)}; another process holds it, or the cluster does not respond`,
    );
  }
}

/**
 * Releases the lock or leadership. If the cluster does not respond, it ends when its lease expires.
 */
async function release<H extends Hold>(
  { printNotice }: CommandContext,
  plan: HoldPlan<H>,
  lengthMs: number,
  held: H,
): Promise<void> {
  const done = new AbortController();
  const late = sleep(releaseTimeoutMs, 'no response', { signal: done.signal }).catch(() => null);
  const released = plan.release(held).then(() => null, errorMessage);
  const failure = await Promise.race([released, late]);
  done.abort();
  if (failure === null) return;
  printNotice(
    `doozer: ${plan.lockDescription} could not be released (${failure}); it will expire within ${durationText(lengthMs)}`,
  );
}
