import { realpathSync, write } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { findClusterProblem, findRunProblem } from '../../agent/run-state/index.ts';
import type { RunDirectory, RunView } from '../../agent/supervisor/index.ts';
import {
  ClusterError,
  errorMessage,
  formatShellCommand,
  limits,
  truncateForMessage,
} from '../../base/index.ts';
import { maskSecretsInUrl } from '../../core/secrets/index.ts';
import { checkServiceName } from '../../core/services/index.ts';
import { formatTable } from '../operators/table.ts';
import { formatTitledRows } from '../operators/wrap-text.ts';
import { CliError, status } from '../output/cli-error.ts';
import { maskArguments } from '../process/process-name.ts';
import { createChecks, givenStartMs } from '../run/checks.ts';
import { chooseDataVersion } from '../run/choose.ts';
import { checkCluster, createClusterPlan } from '../run/cluster.ts';
import {
  type ClusterRunState,
  choiceRows,
  clusterRunRows,
  isEmpty,
  readClusterRunState,
  withTemporaryClient,
} from '../run/cluster-state.ts';
import { createVariableSource } from '../run/env-from.ts';
import { parseEnvOption, warnAboutNodeOptions } from '../run/env-option.ts';
import { type RunContext, runFlags } from '../run/flags.ts';
import { parseDataOptions, parseUnsavedWait } from '../run/kept.ts';
import { forgetRun, printLogs, signalProgram } from '../run/manage.ts';
import { parseRunAction } from '../run/options.ts';
import { checkProgram } from '../run/program-file.ts';
import { restartAll } from '../run/restarts.ts';
import { formatRunState, formatRunStatus } from '../run/screen.ts';
import { parseSignal, parseStopSignal } from '../run/signal-names.ts';
import { parseDrainTime, parseStopTimes, sendRunRequest } from '../run/stop.ts';
import {
  formatUnit,
  formatUnitSecrets,
  omittedVariables,
  removeUnitFlag,
  secretsFile,
} from '../run/unit.ts';
import { runUsageError } from '../run/usage-error.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

export const run = defineCommand({
  name: 'run',
  argumentNames: ['[name]', '[program...]'],
  usage: '[name] [-- program [args]]',
  takesProgram: true,
  flags: runFlags,
  summary: 'supervise a program',
  help: `Supervises a program under a name:

  doozer run --local web -- node server.js           on this machine only, without a cluster
  doozer run --port 8080 web -- node server.js       also registers it as the service "web"
  doozer run --one --port 8080 shop -- node shop.js   on several machines: one runs the program, and the others stand by

The program is restarted whenever it exits, even with status 0. The first restart is immediate. Later ones back off up to
30 s, and the backoff resets once the program has been healthy for 10 s. Leftover processes are terminated before a
restart. Only exit status 78, which means a configuration error, stops the restarts.

  doozer run web               shows the state, uptime, last exit, recent output and suggested next step
  doozer run                   lists this user's runs on this machine
  doozer run --logs -f web     prints the recent output, and then new output
  doozer run --signal HUP web  sends a signal to the main process
  doozer run --restart web     restarts the program gracefully; with a cluster, on all machines, one at a time
  doozer run --stop web        stops the program and its supervisor
  doozer run --forget web      removes a stopped run from the list, with its output
  doozer run --unit ...        prints a systemd unit instead of starting the program; --unit-secrets prints its secrets

Ctrl-C and SIGTERM also stop the run. The main process gets --stop-signal (TERM) first, and the other processes get SIGTERM
once it has exited. All get SIGKILL after --grace, or at a second Ctrl-C. SIGUSR1, SIGUSR2, SIGWINCH and SIGHUP are forwarded
to the main process. Closing the terminal does not stop the run. A supervisor and a watchdog monitor each other, so
kill -9 of either one does not affect the program.

Readiness and liveness are checked separately:

  doozer run --local --port 8080 --check http:/health --alive http:/livez web -- node server.js

--check decides whether the program gets requests. It never causes a restart, so that a database outage does not restart
every web server. --alive detects a hang: the program is restarted after three consecutive failures. Failures count from
the first success, or once --start has elapsed. A program without a port can use --watchdog 30s instead, and touch the file
$DOOZER_ALIVE at least that often. Either check can also be a command, as in --check 'cmd:pg_isready -q'. --check-host and
--check-header apply to both.

With a cluster, the program is registered as by "doozer register", with --advertise, --tag, --meta, and --port NAME=PORT for
additional ports. It starts even if the cluster is unreachable. Clients are notified one second before it is stopped, and
requests through a gateway have --drain to finish.

With --one, the program runs under the lock /run/NAME/lock, and its environment contains DOOZER_LOCK_TOKEN, DOOZER_LOCK_PATH
and DOOZER_URI, as with "doozer lock". If its machine dies, another one starts it after --length (15s). If the cluster does
not respond, the program gets SIGTERM when a third of the lease is left, and SIGKILL when a tenth is left. If it is
unhealthy for a minute, or for --start, another machine takes over. Loading its data does not count. If a machine is
suspended, two instances may run for a while, so guard their writes with the token (see "doozer help lock").

The program inherits the environment. NODE_OPTIONS would also apply to the supervisor, so pass it with --env:

  doozer run --local --env NODE_OPTIONS=--inspect web -- node server.js

With --env-from, the files below a directory in the cluster become environment variables, also with --local:

  doozer run --port 8080 --env-from /config/web web -- node server.js

/config/web/PORT becomes PORT, and /config/web/DB/HOST becomes DB__HOST, as in "doozer export --format env". The program
starts once they have been read, and restarts after each burst of changes. If the cluster is unreachable or a value is not
text, it keeps its previous variables. Variables such as PATH, LD_PRELOAD and NODE_OPTIONS need --env-allow. After exit
status 78, the run waits for the next change. Instances restart one at a time. If one does not become healthy, the rest keep
their variables until you correct the value.

A kept directory moves between machines with the program, through a store (a directory or s3://BUCKET/PREFIX):

  doozer run --local --keep /srv/shop=s3://bucket/shop shop -- node shop.js

The directory is loaded before the program starts, unless this machine has the latest data. It is saved every minute and
after a stop. With --one, you can use your own commands instead: --save CMD and --load CMD. If the final save keeps failing,
--stop exits with 1, and the standbys wait for the changes, at most for --unsaved-wait. If every way to continue would
discard data, the run prints the choices, and "doozer run --choose CHOICE NAME" selects one. A machine whose --keep or --save
differs from that of the last start refuses to stand by, so change these options first where the program ran last.

The program has no terminal, and its standard input is empty. Its standard output and standard error are printed
separately, and the most recent output is kept in a file.

"doozer run NAME" exits with status 0 if the program is running, here or with --one on another machine. The status is 1 if it
is not, if its saves fail or are inconsistent, if a choice is needed, or if this machine's supervisor is gone. With --json it
prints {"name", "record", "program", "keepers", "stopped", "isDiskFull", "kept", "folder", "host", "lines", "others",
"problem"}, or {"name", "others", "problem"} for a run that exists only on other machines.
--logs prints {"name", "text"} for each part of the output, --signal {"name", "signal", "pid"}, and --forget
{"name", "forgotten"}.`,
  run: async (context, [name, ...words]) => {
    const { flags } = context;
    const runs = await import('../../agent/supervisor/index.ts');
    const state = resolve(flags.state ?? runs.stateDirectory(context.terminal.env));
    const action = parseRunAction(flags);
    const signal = parseSignal(flags);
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
      return chooseDataVersion(context, folder, flags.choose ?? '');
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
  },
});

/** The cluster settings of a `--local` run. */
const localOnly = { serviceAddress: null, connectToCluster: null, env: {} };

const usageExample = 'doozer run --local NAME -- PROGRAM';

async function start(context: RunContext, runDirectory: RunDirectory, words: readonly string[]) {
  const { flags, terminal } = context;
  const [separator, ...program] = words;
  const [file] = program;
  if (separator !== '--' || file === undefined) {
    const typed = separator === undefined || separator === '--' ? 'PROGRAM' : words.join(' ');
    const how = flags.local ? '--local ' : flags.one ? '--one ' : '--port 8080 ';
    throw runUsageError(
      `missing "--" and program; for example: doozer run ${how}${runDirectory.name} -- ${truncateForMessage(typed)}`,
    );
  }
  const times = parseStopTimes(context);
  const { graceMs: stopGraceMs } = times;
  const drainMs = parseDrainTime(context);
  const stopSignal = parseStopSignal(flags);
  const programEnv = parseEnvOption(context);
  const cluster = flags.local ? localOnly : await createClusterPlan(context, runDirectory, times);
  const cwd = getWorkingDirectory(terminal.env);
  const checks = await createChecks(flags, cluster.serviceAddress, cwd);
  const variables = await createVariableSource(context, runDirectory.name);
  const data = await parseDataOptions(context, runDirectory);
  const unsavedWaitMs = parseUnsavedWait(flags, data);
  const {
    hasProcFileSystem,
    isSupervised,
    isSuccessor,
    isRestartedExternally,
    supervise,
    execInitShell,
    unitName,
  } = await import('../../agent/supervisor/index.ts');
  if (!isSuccessor()) {
    checkProgram(file, programEnv['PATH'] ?? terminal.env['PATH'], cwd);
    if (flags.unit || flags['unit-secrets'])
      return printUnit(context, runDirectory, cwd, times.stopMs);
    if (flags.one) await checkCluster(context);
  }
  const restartCommand = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  createStateDirectory(runDirectory);
  // Write the "run" request to the state directory first, so that a replacement supervisor still
  // finds it if this one is killed while starting.
  if (!isSuccessor() && !isSupervised(runDirectory)) runDirectory.writeFirstLine('order', 'run');
  if (!(await execInitShell(restartCommand))) {
    const hint = 'start the container with --init, or use Node 22.15 or later';
    context.printNotice(
      `doozer: orphaned processes will remain as zombies in this container; ${hint}`,
    );
  }
  if (!isSuccessor()) warnAboutNodeOptions(context);
  // Not process.stdout, which would block this process on a stopped terminal.
  const print = promisify(write);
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
      unhealthyHandoverMs: Math.max(limits.runUnhealthyMs, givenStartMs(flags) ?? 0),
      unsavedWaitMs,
      stopMs: times.stopMs,
      clusterEnv: cluster.env,
      data,
      restartCommand: hasProcFileSystem && !isRestartedExternally() ? restartCommand : null,
      print: async (bytes, stream) =>
        (await print(stream === 'stdout' ? 1 : 2, bytes)).bytesWritten,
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
    .finally(() => releaseSignals());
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
  if (context.flags['unit-secrets']) {
    if (context.flags.unit)
      throw runUsageError(
        '--unit and --unit-secrets print different files; run the command once with each',
      );
    await context.print(secrets, { name, secrets });
    return status.done;
  }
  const { readRunView } = await import('../../agent/supervisor/index.ts');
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
  const stores = [...context.flags.keep, ...context.flags.from];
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
    '../../agent/supervisor/index.ts'
  );
  const isOverdue = isSuccessorOverdue(folder);
  const problem = findRunProblem({
    state: view.record?.state ?? null,
    isRunning: view.program !== null,
    isSupervised: view.keepers.length > 0 && !isOverdue,
    isSuspended: view.stopped.length > 0,
    isFailing: view.record?.health?.state === 'failing',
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
  const runs = await import('../../agent/supervisor/index.ts');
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
