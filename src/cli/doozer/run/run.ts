import { realpathSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { findClusterProblem, findRunProblem } from '../../../agent/run-state/index.ts';
import type { RunDirectory, RunView } from '../../../agent/supervisor/index.ts';
import {
  ClusterError,
  errorMessage,
  formatShellCommand,
  limits,
  truncateForMessage,
} from '../../../base/index.ts';
import { maskSecretsInUrl } from '../../../core/secrets/index.ts';
import { checkServiceName } from '../../../core/services/index.ts';
import { type ClusterRunState, readClusterRunState } from '../../../operations/runs.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatTable } from '../../kit/output/table.ts';
import { formatTitledRows } from '../../kit/output/wrap-text.ts';
import { maskArguments } from '../../kit/process/process-name.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { parseRunAction } from './action.ts';
import { createChecks, givenStartMs } from './checks.ts';
import { chooseDataVersion } from './choose.ts';
import { checkCluster, createClusterPlan } from './cluster.ts';
import { choiceRows, clusterRunRows, isEmpty, withTemporaryClient } from './cluster-state.ts';
import { createVariableSource } from './env-from.ts';
import { parseEnvOption, warnAboutNodeOptions } from './env-option.ts';
import { parseDataOptions, parseUnsavedWait } from './kept.ts';
import { forgetRun, printLogs, signalProgram } from './manage.ts';
import type { RunContext, RunOptions } from './options.ts';
import { OwnStreams } from './own-streams.ts';
import { checkProgram } from './program-file.ts';
import { restartAll } from './restarts.ts';
import { formatRunState, formatRunStatus } from './screen.ts';
import { parseSignal, parseStopSignal } from './signal-names.ts';
import { parseDrainTime, parseStopTimes, sendRunRequest } from './stop.ts';
import {
  formatUnit,
  formatUnitSecrets,
  omittedVariables,
  removeUnitFlag,
  secretsFile,
} from './unit.ts';
import { runUsageError } from './usage-error.ts';

export const run: Action<RunOptions> = async (context, [name, ...words]) => {
  const { options } = context;
  const runs = await import('../../../agent/supervisor/index.ts');
  const given = options.state ?? runs.stateDirectory(context.terminal.env);
  if (given === null)
    throw new CliError(
      'Error: this user has no home directory for the state of runs; name a directory with --state',
    );
  const state = resolve(given);
  const action = parseRunAction(options);
  const signal = parseSignal(options);
  if (name === undefined && action === 'look') return list(context, state);
  const order = action === 'start' || action === 'look' || action === 'choose' ? null : action;
  const orderExample = `doozer run --${order}${signal === null ? '' : ` ${signal}`}`;
  if (name === undefined && order !== null) {
    throw runUsageError(`missing name; for example: ${orderExample} web`);
  }
  if (name === undefined || name === '--') {
    const program = words.length === 0 ? 'node server.js' : formatShellCommand(words);
    throw runUsageError(
      `missing name; for example: doozer run --local web -- ${truncateForMessage(program)}`,
    );
  }
  const reason = checkServiceName(name);
  if (reason !== null)
    throw runUsageError(`invalid run name "${truncateForMessage(name)}": ${reason}`);
  const folder = new runs.RunDirectory(state, name);
  if (folder.belongsToOtherUser()) {
    const hint = `try: sudo doozer run --state ${state} ${name}`;
    throw new CliError(
      `Error: ${name} belongs to another user on this machine; ${hint}`,
      status.not,
    );
  }
  if (action === 'choose') {
    if (words.length > 0) throw runUsageError('--choose takes the name of a run, and no program');
    return chooseDataVersion(context, folder, options.choose ?? '');
  }
  if (order === null && (action === 'start' || words.length > 0)) {
    return start(context, folder, words);
  }
  if (words.length > 0) {
    throw runUsageError(`--${order} takes no program; use: ${orderExample} ${name}`);
  }
  const view = runs.readRunView(folder);
  const isShared = view === null || view.record?.among !== undefined;
  const needsCluster = isShared && (order === null || order === 'restart');
  const others = needsCluster ? await queryClusterState(context, name) : null;
  const isKnown = others !== null && typeof others !== 'string' && !isEmpty(others);
  if (order === 'restart' && isKnown) return restartEverywhere(context, name, others);
  if (view === null && order === null && isKnown) return showRemoteRun(context, name, others);
  if (view === null) {
    const where = `for this user on this machine (${folder.path})`;
    throw new CliError(`Error: there is no run "${name}" ${where}`, status.not);
  }
  if (order === 'stop' || order === 'restart') return sendRunRequest(context, folder, order);
  if (order === 'logs') return printLogs(context, folder);
  if (order === 'forget') return forgetRun(context, folder, view);
  if (signal !== null) return signalProgram(context, view, signal);
  return show(context, folder, view, others);
};

/** The cluster settings of a `--local` run. */
const localOnly = { serviceAddress: null, connectToCluster: null, env: {} };

const usageExample = 'doozer run --local NAME -- PROGRAM';

async function start(context: RunContext, runDirectory: RunDirectory, words: readonly string[]) {
  const { options, terminal } = context;
  const [separator, ...program] = words;
  const [file] = program;
  if (separator !== '--' || file === undefined) {
    const typed = separator === undefined || separator === '--' ? 'PROGRAM' : words.join(' ');
    const how = options.local ? '--local ' : options.one ? '--one ' : '--port 8080 ';
    throw runUsageError(
      `missing "--" and program; for example: doozer run ${how}${runDirectory.name} -- ${truncateForMessage(typed)}`,
    );
  }
  const times = parseStopTimes(context);
  const { graceMs: stopGraceMs } = times;
  const drainMs = parseDrainTime(context);
  const stopSignal = parseStopSignal(options);
  const programEnv = parseEnvOption(context);
  const cluster = options.local ? localOnly : await createClusterPlan(context, runDirectory, times);
  const cwd = getWorkingDirectory(terminal.env);
  const checks = await createChecks(options, cluster.serviceAddress, cwd);
  const variables = await createVariableSource(context, runDirectory.name);
  const data = await parseDataOptions(context, runDirectory);
  const unsavedWaitMs = parseUnsavedWait(options, data);
  const {
    hasProcFileSystem,
    isSupervised,
    isSuccessor,
    isRestartedExternally,
    supervise,
    execInitShell,
    unitName,
  } = await import('../../../agent/supervisor/index.ts');
  if (!isSuccessor()) {
    checkProgram(file, programEnv['PATH'] ?? terminal.env['PATH'], cwd);
    if (options.unit || options.unitSecrets)
      return printUnit(context, runDirectory, cwd, times.stopMs);
    if (options.one) await checkCluster(context);
  }
  const restartCommand = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  createStateDirectory(runDirectory);
  // Write the "run" request to the state directory first, so that a replacement supervisor still
  // finds it if this one is killed while starting.
  if (!isSuccessor() && !isSupervised(runDirectory)) runDirectory.writeFirstLine('order', 'run');
  await execInitShell(restartCommand);
  if (!isSuccessor()) warnAboutNodeOptions(context);
  const streams = new OwnStreams();
  let releaseSignals = (): void => undefined;
  const ended = await supervise(
    {
      runDirectory,
      program,
      launchedBy: { line: maskCommandLine(process.argv.slice(2)), unit: unitName() },
      cwd,
      drainMs,
      stopGraceMs,
      stopSignal,
      ...checks,
      env: { ...cluster.env, ...programEnv },
      variables,
      connectToCluster: cluster.connectToCluster,
      unhealthyHandoverMs: Math.max(limits.runUnhealthyMs, givenStartMs(options) ?? 0),
      unsavedWaitMs,
      stopMs: times.stopMs,
      clusterEnv: cluster.env,
      data,
      restartCommand: hasProcFileSystem && !isRestartedExternally() ? restartCommand : null,
      print: streams.print,
    },
    (stop) => {
      // Closing the terminal must not stop a supervised program.
      releaseSignals = terminal.interceptSignals((signal) => signal !== 'SIGHUP' && stop());
    },
  )
    .catch((error: unknown) => {
      // Report a rejected configuration, such as a store that belongs to another run, as a
      // command-line error.
      if (!(error instanceof ClusterError)) throw error;
      throw new CliError(`Error: ${error.message}`);
    })
    .finally(() => {
      releaseSignals();
      streams.abandon();
    });
  if (ended !== null) return ended;
  // The watchdog started this supervisor, but another one took over first.
  if (isSuccessor()) return status.done;
  const what = `${runDirectory.name} is already running on this machine`;
  const usageHint = `"doozer run ${runDirectory.name}" shows it, and "doozer run --stop ${runDirectory.name}" stops it; a second instance needs its own --state DIR`;
  throw new CliError(`Error: ${what}: ${usageHint}`);
}

/** The path of an HTTP check may have a token in its query. */
const maskCommandLine = (words: readonly string[]): string[] =>
  maskArguments(words).map((word) =>
    /^(?:--?[\w-]+=)?https?:/.test(word) ? maskSecretsInUrl(word) : word,
  );

async function printUnit(
  context: RunContext,
  folder: RunDirectory,
  cwd: string,
  stopTimeoutMs: number,
) {
  const { env } = context.terminal;
  const { name } = folder;
  const commandLine = [process.execPath, ...removeUnitFlag(process.argv.slice(1))];
  const secrets = formatUnitSecrets({ env, commandLine });
  if (context.options.unitSecrets) {
    if (context.options.unit)
      throw runUsageError(
        '--unit and --unit-secrets print different files; run the command once with each',
      );
    await context.print(secrets, { name, secrets });
    return status.done;
  }
  const { readRunView } = await import('../../../agent/supervisor/index.ts');
  const view = readRunView(folder);
  if (view !== null && view.keepers.length > 0 && !view.record?.unit) {
    const hint = `before you start the unit: doozer run --stop ${name}`;
    context.printNotice(`doozer: ${name} is running; stop it ${hint}`);
  }
  const text = formatUnit({ name, commandLine, cwd, env, stopTimeoutMs });
  if (secrets !== '') {
    context.printNotice(
      `doozer: the unit needs a file with its secrets; repeat this command with --unit-secrets in place of --unit, and pipe it to: sudo install -D -m 600 /dev/stdin ${secretsFile(name)}`,
    );
  }
  const stores = [...context.options.keep, ...context.options.from];
  const missing = stores.some((store) => store.includes('=s3:')) ? omittedVariables({ env }) : [];
  if (missing.length > 0) {
    const hint =
      'write them to a file that only root can read, and reference it with EnvironmentFile=';
    context.printNotice(`doozer: the unit omits ${missing.join(', ')}; ${hint}`);
  }
  await context.print(text, { name, unit: text });
  return status.done;
}

function createStateDirectory(folder: RunDirectory): void {
  try {
    folder.create();
  } catch (error) {
    // After an earlier run, most state files already have their space, so a full disk need not
    // prevent the start.
    if (folder.readFirstLine('keeper')) return;
    const hint = 'use --state DIR to choose another directory';
    throw new CliError(`Error: cannot create the state directory: ${errorMessage(error)}; ${hint}`);
  }
}

/**
 * Returns the working directory without resolving symlinks, so that each start follows a link that
 * a deployment has changed.
 */
function getWorkingDirectory(env: CommandContext['terminal']['env']): string {
  const before = env['DOOZER_RUN_CWD'];
  if (before !== undefined) return before;
  const folder = process.cwd();
  const named = env['PWD'];
  try {
    return named !== undefined && realpathSync(named) === folder ? named : folder;
  } catch {
    return folder;
  }
}

/** Queries the run's cluster-wide state. Returns an error message if the query fails. */
const queryClusterState = (
  context: CommandContext,
  name: string,
): Promise<ClusterRunState | string> =>
  withTemporaryClient(context, (client) => readClusterRunState(client, name)).catch(
    (error: unknown) => {
      if (error instanceof ClusterError) return `cannot be queried: ${error.message}`;
      throw error;
    },
  );

async function show(
  context: CommandContext,
  folder: RunDirectory,
  view: RunView,
  others: ClusterRunState | string | null,
): Promise<number> {
  const { choiceCommands, isSuccessorOverdue, lastLines } = await import(
    '../../../agent/supervisor/index.ts'
  );
  const isOverdue = isSuccessorOverdue(folder);
  const health = view.record?.health;
  const problem = findRunProblem({
    state: view.record?.state ?? null,
    isRunning: view.program !== null,
    isSupervised: view.keepers.length > 0 && !isOverdue,
    isSuspended: view.stopped.length > 0,
    // A program that has failed every check since its start is still `unknown`, but has a reason.
    isFailing: health?.state === 'failing' || (health?.state === 'unknown' && health.reason !== ''),
    isQueued:
      typeof others !== 'string' &&
      view.keepers.some((pid) => others?.queue.some((entry) => entry.endsWith(` ${pid}`))),
    isSaveFailing: view.record?.phase?.isSaveFailing,
    refusal: view.record?.refusal,
    kept: view.kept,
    others,
  });
  const runStatus = {
    ...view,
    folder: folder.path,
    host: hostname(),
    lines: lastLines(folder),
    others,
    problem,
  };
  await context.print(formatRunStatus(runStatus, choiceCommands, isOverdue), runStatus);
  return problem === null ? status.done : status.not;
}

/** Prints the status of a run that exists only on other machines. */
async function showRemoteRun(
  context: CommandContext,
  name: string,
  others: ClusterRunState,
): Promise<number> {
  const step = `on the machine that runs it: \`doozer run ${name}\``;
  const next = ['next', others.choice ? 'see the choice above' : step] as const;
  const text = `${name} is not supervised on ${hostname()}, but on other machines\n\n`;
  const problem = findClusterProblem(others);
  const rows = [
    ...clusterRunRows(name, others),
    ...choiceRows(others),
    ...(problem === null ? [] : [['problem', problem] as const]),
    next,
  ];
  await context.print(text + formatTitledRows(rows), { name, others, problem });
  return problem === null ? status.done : status.not;
}

/** Restarts the program on all machines, one at a time. */
async function restartEverywhere(
  context: RunContext,
  name: string,
  others: ClusterRunState,
): Promise<number> {
  const { stopMs } = parseStopTimes(context);
  const ids = await withTemporaryClient(context, (client) =>
    restartAll(client, name, others, stopMs, context.printNotice),
  );
  await context.print(`${name} was restarted\n`, { name, restarted: true, ids });
  return status.done;
}

async function list(context: CommandContext, state: string): Promise<number> {
  const runs = await import('../../../agent/supervisor/index.ts');
  const runDirectories = runs.listRunNames(state).map((name) => new runs.RunDirectory(state, name));
  const others = runDirectories.filter((folder) => folder.belongsToOtherUser());
  for (const { name } of others) context.printNotice(`${name} belongs to another user`);
  const views = runDirectories.flatMap((one) =>
    others.includes(one) ? [] : (runs.readRunView(one) ?? []),
  );
  if (views.length === 0)
    context.printNotice(`no runs on this machine (${state}); start one with: ${usageExample}`);
  else
    await context.print(formatTable(views.map((view) => [view.name, formatRunState(view)])), views);
  return status.done;
}
