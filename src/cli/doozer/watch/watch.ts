import { ClusterError, limits } from '../../../base/index.ts';
import { type Client, type Event, oldestRevision } from '../../../client/index.ts';
import { parsePath } from '../../../core/paths/index.ts';
import { listGivenOptions } from '../../kit/arguments/command-line.ts';
import {
  type DurationRule,
  durationText,
  parseOptionalDuration,
} from '../../kit/arguments/durations.ts';
import {
  checkGlobArgument,
  parsePrefixArgument,
  rejectDirectory,
} from '../../kit/arguments/path-argument.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { type Change, formatRecord, recordJson } from '../../kit/output/records.ts';
import { type ChildProgram, statusOfSignal } from '../../kit/process/child.ts';
import { prepareToPass } from '../../kit/process/inherited.ts';
import type { TerminatingSignal } from '../../kit/process/signals.ts';
import { warnIfEtcdKey } from '../files/missing-path.ts';
import { toText } from '../formats/format.ts';
import { untilAvailable, withReachabilityReports } from '../reachable.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { lastOfEachBurst } from './bursts.ts';
import { type RunLimit, waitForRun } from './run-limit.ts';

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

type Context = CommandContext<WatchOptions>;

type WatchOptions = {
  readonly prefix?: boolean;
  readonly initial?: boolean;
  readonly perTransaction?: boolean;
  readonly debounce?: string;
  readonly runTimeout?: string;
  readonly grace?: number;
};

export const watch: Action<WatchOptions> = async (context, [given = '', separator, ...program]) => {
  const { connect, options, printNotice, print, revision, terminal } = context;
  if (separator !== undefined && (separator !== '--' || program.length === 0)) {
    const line =
      'doozer: watch takes one glob, in quotes; to run a program, use: doozer watch GLOB -- PROGRAM';
    throw new CliError(line, status.usage);
  }
  const hasProgram = program.length > 0;
  const { debounceMs, isPerTransaction, limit } = parseProgramOptions(options, hasProgram);
  if (hasProgram) prepareToPass(program, printNotice);
  const glob = options.prefix ? `${parsePrefixArgument(given)}**` : given;
  checkGlobArgument(glob);
  const signal = terminal.interrupted;
  // The change at the current revision has already happened. Only the plain form repeats it.
  const isPlain = !options.prefix && !options.initial && !hasProgram;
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
        for await (const file of options.initial ? listExisting(client, glob, from - 1) : [])
          await print(formatRecord(file), recordJson(file));
        for await (const event of client.watch(glob, { from, signal })) {
          await print(formatRecord(event), recordJson(event));
          last = event.revision;
        }
        return status.interrupted;
      }
      if (options.initial) {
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
};

function parseProgramOptions(
  options: Context['options'],
  hasProgram: boolean,
): {
  readonly debounceMs: number | null;
  readonly isPerTransaction: boolean;
  readonly limit: RunLimit;
} {
  const isDebounced = options.debounce !== undefined;
  const isPerTransaction = isDebounced || options.perTransaction === true;
  const name = listGivenOptions(options).find((one) =>
    ['debounce', 'per-transaction', 'run-timeout'].includes(one),
  );
  if (!hasProgram && name !== undefined) {
    const line = `doozer: --${name} needs a program: doozer watch GLOB -- PROGRAM`;
    throw new CliError(line, status.usage);
  }
  const timeoutMs = parseOptionalDuration(options.runTimeout, '--run-timeout', runTimeRule);
  if (options.grace !== undefined && timeoutMs === null)
    throw new CliError('doozer: --grace needs --run-timeout', status.usage);
  const graceMs = options.grace ?? defaultGraceMs;
  if (graceMs < 0 || graceMs > graceMsMax)
    throw new CliError(
      `doozer: --grace must be from 0 to ${durationText(graceMsMax)}`,
      status.usage,
    );
  return {
    limit: { timeoutMs, graceMs, noticeAfterMs: slowRunMs },
    debounceMs: parseOptionalDuration(options.debounce, '--debounce', debounceRule),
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
