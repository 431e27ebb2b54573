import { ClusterError, limits } from '../../base/index.ts';
import { type Client, type Event, oldestRevision } from '../../client/index.ts';
import { parsePath } from '../../core/paths/index.ts';
import { type DurationRule, durationText, getDurationFlag } from '../arguments/durations.ts';
import type { Flag } from '../arguments/flags.ts';
import {
  checkGlobArgument,
  parsePrefixArgument,
  rejectDirectory,
} from '../arguments/path-argument.ts';
import { graceFlag, prefixFlag, revisionFlag } from '../arguments/shared-flags.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { toText } from '../formats/format.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type Change, formatRecord, globAndRecordHelp, recordJson } from '../output/records.ts';
import { type ChildProgram, statusOfSignal } from '../process/child.ts';
import { checkPassable } from '../process/inherited.ts';
import { type RunLimit, waitForRun } from '../process/run-limit.ts';
import type { TerminatingSignal } from '../process/signals.ts';
import { reconnectHelp, untilAvailable, withReachabilityReports } from '../reachable.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';
import { burstDelaysMax, lastOfEachBurst } from '../watch-bursts.ts';

const debounceRule: DurationRule = {
  minMs: 1,
  maxMs: 3_600_000,
  toError: (problem) => new CliError(`doozer: ${problem}`, status.usage),
};

/** A timer cannot wait for much longer. */
const runTimeRule: DurationRule = { ...debounceRule, maxMs: 7 * 86_400_000 };
const defaultGraceMs = 5000;
const graceMsMax = 3_600_000;
const slowRunMs = 60_000;

const flagTable = [
  revisionFlag,
  prefixFlag,
  {
    name: 'initial',
    valuePlaceholder: null,
    description: 'first print the existing files, or run the program once',
  },
  {
    name: 'per-transaction',
    valuePlaceholder: null,
    description: 'run the program once for a transaction or import, with its last change',
  },
  {
    name: 'debounce',
    valuePlaceholder: 'duration',
    description: 'run the program once per burst of changes, when none has followed for this time',
  },
  {
    name: 'run-timeout',
    valuePlaceholder: 'duration',
    description: 'terminate a run of the program that takes longer than this (default no limit)',
  },
  {
    ...graceFlag,
    description:
      'how long the program has to exit after --run-timeout before it is killed (default 5s)',
  },
] as const satisfies Flag[];

type Context = CommandContext<typeof flagTable>;

export const watch = defineCommand({
  name: 'watch',
  argumentNames: ['glob', '[program...]'],
  takesProgram: true,
  usage: '<glob> [-- <program> [args]]',
  flags: flagTable,
  summary: 'print changes as they happen, or run a program for each',
  help: `Prints a record for every change to a file that matches <glob>, from the current revision until it is interrupted.
If the connected node fails, the command continues on another one without missing or repeating a record.
${reconnectHelp}

With --revision, starts at that revision, which may be anywhere in the retained history. The command fails with TOO_LATE if a
revision has been compacted, which can also happen while no node is reachable. Standard error then shows the last
revision printed and the oldest one available. Read the current state again, and watch from there.

With --initial, first prints a set record for each existing file.

With a program, runs it once for each later change instead of printing a record: one at a time, in order, and also after
a run has failed. A signal is passed to the running program and ends the watch, and a second signal kills the program.
The path of a directory then stands for all files below it. --initial adds one run at the start, which gets the path and
the value if <glob> is one existing file.

A run that hangs delays all later ones, so doozer reports it after a minute. With --run-timeout, the program and its
descendants get SIGTERM after that time instead, and SIGKILL after --grace. The watch continues with the next change.

With --per-transaction, the program runs only for the last change of each transaction or import. With --debounce, it
runs only for the last change of a burst, which never ends within a transaction. While changes continue, it runs after every ${burstDelaysMax}
times the duration. Changes during a run, including that of --initial, cause a later run.

The program's environment contains:
  DOOZER_WATCH_PATH      the path of the file
  DOOZER_WATCH_EVENT     set or del, or initial for the run of --initial
  DOOZER_WATCH_REVISION  the revision of the change
  DOOZER_WATCH_VALUE     the new body, if it is text of at most 64 KiB
  DOOZER_URI             the cluster

${globAndRecordHelp}`,
  examples: [
    "doozer watch '/config/**'",
    'doozer watch /config/nginx --initial --debounce 1s -- nginx -s reload',
  ],
  run: async (context, [given = '', separator, ...program]) => {
    const { connect, flags, printNotice, print, revision, terminal } = context;
    if (separator !== undefined && (separator !== '--' || program.length === 0)) {
      const line =
        'doozer: watch takes one glob, in quotes; to run a program, use: doozer watch GLOB -- PROGRAM';
      throw new CliError(line, status.usage);
    }
    const hasProgram = program.length > 0;
    const { debounceMs, isPerTransaction, limit } = parseProgramFlags(flags, hasProgram);
    if (hasProgram) checkPassable(program);
    const glob = flags.prefix ? `${parsePrefixArgument(given)}**` : given;
    checkGlobArgument(glob);
    const signal = terminal.interrupted;
    // The change at the current revision has already happened. Only the plain form repeats it.
    const isPlain = !flags.prefix && !flags.initial && !hasProgram;
    const from = await untilAvailable(
      context,
      signal,
      async (client) => revision ?? (await client.revision({ signal })) + (isPlain ? 0 : 1),
    );
    const client = await connect();
    if (!hasProgram) await rejectDirectory(client, glob, signal);
    await warnIfEtcdKey(context, glob);
    let last: number | null = null;
    try {
      return await withReachabilityReports({ client, printNotice }, async () => {
        if (!hasProgram) {
          for await (const file of flags.initial ? listExisting(client, glob, from - 1) : [])
            await print(formatRecord(file), recordJson(file));
          for await (const event of client.watch(glob, { from, signal })) {
            await print(formatRecord(event), recordJson(event));
            last = event.revision;
          }
          return status.interrupted;
        }
        if (flags.initial) {
          let initial: InitialRun = { kind: 'initial', revision: from - 1 };
          for await (const file of parsePath(glob) ? listExisting(client, glob, from - 1) : [])
            initial = { ...file, ...initial };
          const exit = await runForChange(context, program, limit, initial);
          if (exit !== null) return exit;
        }
        const changes = watchFiles(client, glob, { from, signal }, isPerTransaction);
        for await (const event of debounceMs === null
          ? changes
          : lastOfEachBurst(changes, debounceMs)) {
          const exit = await runForChange(context, program, limit, event);
          if (exit !== null) return exit;
          last = event.revision;
        }
        return status.interrupted;
      });
    } catch (error) {
      if (last !== null && error instanceof ClusterError && error.code === 'ERR_COMPACTED') {
        const oldest = oldestRevision(error);
        const left = oldest === null ? '' : `; the oldest available revision is ${oldest}`;
        printNotice(`doozer: changes after revision ${last} have been compacted${left}`);
      }
      throw error;
    }
  },
});

function parseProgramFlags(
  flags: Context['flags'],
  hasProgram: boolean,
): {
  readonly debounceMs: number | null;
  readonly isPerTransaction: boolean;
  readonly limit: RunLimit;
} {
  const isDebounced = flags.debounce !== null;
  const isPerTransaction = isDebounced || flags['per-transaction'];
  const name = (['debounce', 'per-transaction', 'run-timeout'] as const).find((one) => flags[one]);
  if (!hasProgram && name !== undefined) {
    const line = `doozer: --${name} needs a program: doozer watch GLOB -- PROGRAM`;
    throw new CliError(line, status.usage);
  }
  const timeoutMs = getDurationFlag(flags, 'run-timeout', runTimeRule);
  if (flags.grace !== null && timeoutMs === null)
    throw new CliError('doozer: --grace needs --run-timeout', status.usage);
  const graceMs = flags.grace ?? defaultGraceMs;
  if (graceMs < 0 || graceMs > graceMsMax)
    throw new CliError(
      `doozer: --grace must be from 0 to ${durationText(graceMsMax)}`,
      status.usage,
    );
  return {
    limit: { timeoutMs, graceMs, noticeAfterMs: slowRunMs },
    debounceMs: getDurationFlag(flags, 'debounce', debounceRule),
    isPerTransaction,
  };
}

/** Yields the write of each file that `glob` matched at `revision`. */
async function* listExisting(
  client: Client,
  glob: string,
  revision: number,
): AsyncGenerator<Change> {
  if (revision === 0) return;
  for await (const { body, by = null, path, revision: written } of client.walk(glob, { revision }))
    yield { kind: 'set', body, by, path, revision: written };
}

/**
 * Yields the changes to the files that `glob` matches. A plain path also matches the files below it,
 * whether or not that directory exists yet.
 */
async function* watchFiles(
  client: Client,
  glob: string,
  options: { readonly from: number; readonly signal: AbortSignal },
  isPerTransaction: boolean,
): AsyncGenerator<Event> {
  const isPath = parsePath(glob.replace(/(?<=[^/])\/$/, '')) !== null;
  const directory = glob.replace(/\/?$/, '/');
  const isChange = ({ kind, path }: Event): boolean =>
    kind !== 'nop' && (!isPath || path === glob || path.startsWith(directory));
  for await (const events of client.watchTransactions(isPath ? `${glob}**` : glob, options)) {
    yield* events.filter(isChange).slice(isPerTransaction ? -1 : 0);
  }
}

// Runs the program of `doozer watch GLOB -- PROGRAM`.

/** The run of `--initial`. It has a path and a body only for one existing file. */
type InitialRun = Partial<Pick<Change, 'body' | 'path'>> & {
  readonly kind: 'initial';
  readonly revision: number;
};

/**
 * Runs `program` once, and waits until it exits. Resolves with `null` to continue watching, or with
 * an exit status if a signal arrived meanwhile.
 */
async function runForChange(
  { bootUri, printNotice, terminal, uri }: CommandContext,
  program: readonly string[],
  limit: RunLimit,
  cause: Change | InitialRun,
): Promise<number | null> {
  const { body, kind, path, revision } = cause;
  const hasValue = kind !== 'delete' && body && body.length <= limits.watchVariableBytesMax;
  const env = {
    DOOZER_URI: uri,
    ...(bootUri !== '' && { DOOZER_BOOT_URI: bootUri }),
    // `undefined` also removes a value that was inherited from an outer watch.
    DOOZER_WATCH_PATH: path,
    DOOZER_WATCH_EVENT: kind === 'delete' ? 'del' : kind,
    DOOZER_WATCH_REVISION: String(revision),
    DOOZER_WATCH_VALUE: (hasValue ? toText(body) : null) ?? undefined,
  };
  const received: TerminatingSignal[] = [];
  let child: ChildProgram | null = null;
  const release = terminal.interceptSignals((signal) => {
    if (received.push(signal) === 1) child?.forwardSignal(signal);
    else child?.sendSignal('SIGKILL');
  });
  const subject = `for ${path ?? 'the initial run'} at revision ${revision}`;
  try {
    child = await terminal.startProgram(program, env, true);
    if (received[0] !== undefined)
      child.sendSignal(received.length === 1 ? received[0] : 'SIGKILL');
    const exit = await waitForRun(child, limit, (line) =>
      printNotice(`doozer: warning: ${program[0]} ${subject} ${line}`),
    );
    if (received[0] !== undefined) return statusOfSignal(received[0]);
    if (exit !== 0 && exit !== null)
      printNotice(`doozer: warning: ${program[0]} exited with status ${exit} ${subject}`);
    return null;
  } finally {
    child?.stopTerminalHelpers();
    release();
  }
}
