import { isatty } from 'node:tty';
import { limits, suggestName } from '../../base/index.ts';
import type { Daemon, DaemonOptions } from '../../server/daemon/index.ts';
import type { RunNode } from '../doozer-etcd/main.ts';
import { MessageLog } from '../doozer-etcd/message-log.ts';
import {
  type CommandLine,
  findSubcommand,
  isSwitchOn,
  type OptionProblem,
  readOptions,
  toCommanderWords,
} from '../kit/arguments/command-line.ts';
import { formatHelp } from '../kit/arguments/help.ts';
import { CliError } from '../kit/output/cli-error.ts';
import { withEscapedOutput } from '../kit/output/escaping.ts';
import { ignoreDebugSignal } from '../kit/process/debug-signal.ts';
import { hideSecrets, nameProcess, setCommandLine } from '../kit/process/process-name.ts';
import { noSignals } from '../kit/process/signals.ts';
import { processTerminal, type Terminal } from '../kit/terminal.ts';
import { releaseVersion } from '../kit/version.ts';
import { loadSettings } from '../node-settings/load-settings.ts';
import {
  reportEtcdVariables,
  reportMistakes,
  requireDataDirectory,
} from '../node-settings/mistakes.ts';
import { settingSpecs, variableName } from '../node-settings/names.ts';
import { daemonOptions } from '../node-settings/options.ts';
import { formatSettings } from '../node-settings/print-config.ts';
import { badUsageError } from '../node-settings/setting.ts';
import { commandUsageError, type DoozerdAction } from './command.ts';
import { formatFatalError } from './fatal-error.ts';
import { createDoozerdProgram, doozerdDialect } from './program.ts';

/** bin/doozer-etcd.js passes this first, so that both programs share a bundle and its code cache. */
const etcdCommand = 'as-etcd';

/**
 * Runs `doozerd` with the given arguments until it is stopped. Calls `onStarted` when the node has
 * started, before any V8 flag is changed.
 */
export async function runDoozerd(argv: readonly string[], onStarted = () => {}): Promise<void> {
  ignoreDebugSignal();
  const isEtcdNode = argv[0] === etcdCommand;
  // This must come first, because setting the title also renames the process.
  if (isEtcdNode) setCommandLine('etcd');
  else hideSecrets();
  nameProcess(isEtcdNode ? 'etcd' : 'doozerd');
  const terminal = processTerminal(noSignals);
  const etcdMessages = new MessageLog(terminal.printError);
  const printFatal = isEtcdNode ? etcdMessages.fatal : terminal.printError;
  process.on('uncaughtException', (error) => {
    printFatal(formatFatalError(error));
    process.exit(1);
  });
  // The clock's timers are unreferenced, and during a restore nothing else may be keeping the
  // process alive.
  const alive = setInterval(() => {}, 60_000);
  await prepareHeap(argv[argv[0] === etcdCommand ? 1 : 0] ?? '', onStarted);
  const status = await doozerd(
    argv,
    terminal,
    (options, afterStart) =>
      runDaemon(
        options,
        onStarted,
        isEtcdNode ? etcdMessages.warn : terminal.printError,
        afterStart,
      ),
    etcdMessages,
  );
  clearInterval(alive);
  process.exitCode = status;
  // A failure may have left sockets and timers open, which must not keep the process alive.
  if (status !== 0) process.exit();
}

/** Sets V8's flags for the commands that handle as much data as a node. */
async function prepareHeap(command: string, beforeChange: () => void): Promise<void> {
  if (!['check', 'read', 'new-epoch', 'restore'].includes(command)) return;
  const daemon = await import('../../server/daemon/index.ts');
  daemon.fitHeapToHiddenLimit(beforeChange);
  // A restore passes as many values through the process as a busy node does.
  if (command !== 'restore') return;
  beforeChange();
  daemon.tuneGarbageCollection();
}

/** Parses the command line and calls `run` if it is valid. Resolves with the exit status. */
export async function doozerd(
  argv: readonly string[],
  raw: Terminal,
  run: RunNode,
  etcdMessages = new MessageLog((line) => raw.printError(line)),
): Promise<number> {
  const isEtcd = argv[0] === etcdCommand;
  const terminal = withEscapedOutput(raw);
  const printFatal = isEtcd ? etcdMessages.fatal : terminal.printError;
  try {
    if (isEtcd) {
      const { doozerEtcd } = await import('../doozer-etcd/main.ts');
      await doozerEtcd(argv.slice(1), terminal, run, etcdMessages);
      etcdMessages.selectFormat('text');
      return 0;
    }
    return await dispatch(argv, terminal, run);
  } catch (error) {
    if (error instanceof CliError) {
      printFatal(error.message);
      return error.status;
    }
    printFatal(formatFatalError(error));
    return 1;
  }
}

async function dispatch(
  argv: readonly string[],
  terminal: Terminal,
  run: RunNode,
): Promise<number> {
  let exit = 0;
  const program = createDoozerdProgram().action(() => startNode(line, terminal, run));
  const act = <Options>(name: string, load: () => Promise<DoozerdAction<Options>>) =>
    findSubcommand(program, name)?.action(async (_directory: string, options: Options) => {
      exit = await (await load())({ ...line, options, terminal });
    });
  act('check', async () => (await import('./doozerd-data-directory.ts')).runCheck);
  act('read', async () => (await import('./read.ts')).runRead);
  act('new-epoch', async () => (await import('./doozerd-data-directory.ts')).runNewEpoch);
  act('restore', async () => (await import('./restore.ts')).runRestore);
  const subcommand = findSubcommand(program, argv[0] ?? '');
  const line: CommandLine = readOptions(
    subcommand ?? program,
    argv.slice(subcommand ? 1 : 0),
    doozerdDialect,
  );
  const {
    args: [stray],
    command,
    given,
    problem,
  } = line;
  if (subcommand === undefined && stray !== undefined) {
    const near = suggestName(
      stray,
      program.commands.map((one) => one.name()),
    );
    const hint = near === null ? '' : `: did you mean "doozerd ${near}"?`;
    throw badUsageError(`unexpected argument "${stray}"${hint}`);
  }
  if (problem !== null)
    throw subcommand ? commandUsageError(command, problem.reason) : badUsageError(explain(problem));
  if (isSwitchOn(given, 'help')) await terminal.write(formatHelp(command));
  else if (isSwitchOn(given, 'version')) await terminal.write(`doozerd ${releaseVersion()}\n`);
  else await program.parseAsync(toCommanderWords(line, doozerdDialect), { from: 'user' });
  return exit;
}

/** Reads the options as they were given, because `--x=false` must override a variable or the file. */
async function startNode({ given }: CommandLine, terminal: Terminal, run: RunNode): Promise<void> {
  const settings = await loadSettings(given, terminal);
  const options = daemonOptions(settings, releaseVersion());
  reportEtcdVariables(terminal);
  reportMistakes(settings, options.dataDirectory, terminal);
  if (isSwitchOn(given, 'print-config')) await terminal.write(formatSettings(settings, options));
  else await run(options);
}

function explain({ reason, unknown }: OptionProblem): string {
  if (unknown === undefined) return reason;
  const { name, spelling } = unknown;
  const renamed = settingSpecs.find(({ removedNames }) => removedNames?.includes(name));
  if (renamed !== undefined) return `unknown option ${spelling}; use --${renamed.name}`;
  if (!settingSpecs.some((spec) => spec.name === name)) return reason;
  return `there is no option --${name}, because other users can read the command line; use --${name}-file or ${variableName(name)}`;
}

/** Starts the node and waits until a signal or a failure stops it. */
async function runDaemon(
  options: DaemonOptions,
  onStarted: () => void,
  printStopError: (line: string) => void,
  afterStart?: (daemon: Daemon) => Promise<void>,
): Promise<void> {
  requireDataDirectory(options);
  // Imported lazily, so that help and usage errors print immediately.
  const { fitHeapToHiddenLimit, startDaemon, tuneGarbageCollection } = await import(
    '../../server/daemon/index.ts'
  );
  // Opening the data may already take all of the memory.
  fitHeapToHiddenLimit(onStarted);
  const signals = new DaemonSignals((options.etcdTls ?? options.tls) !== null, printStopError);
  const logFormat = process.stderr.isTTY ? 'pretty' : 'json';
  const daemon = await startDaemon({ logFormat, ...options });
  signals.attachDaemon(daemon);
  onStarted();
  // This comes last, because V8 rejects a code cache that was saved with other flags.
  tuneGarbageCollection();
  await Promise.all([daemon.stopped, afterStart?.(daemon)]);
}

/**
 * SIGTERM and SIGINT shut the node down gracefully. A second signal, or one that arrives before the
 * node has started, exits immediately. SIGHUP reloads the certificates; without TLS it stops the
 * node only if it was started on a terminal.
 */
class DaemonSignals {
  readonly #printStopError: (line: string) => void;
  #daemon: Daemon | null = null;
  #isStopping = false;
  /** Toggled by each SIGUSR2 that arrives before the node has started. */
  #isDebugRequested = false;

  constructor(hasCertificates: boolean, printStopError: (line: string) => void) {
    this.#printStopError = printStopError;
    // Check now, because `isatty` returns false once the terminal has been closed.
    const terminals = [0, 1, 2].filter((fd) => isatty(fd));
    process.on('SIGHUP', () => {
      if (hasCertificates) this.#daemon?.reloadCertificates();
      // A closing terminal may send SIGHUP twice.
      else if (terminals.length > 0 && !this.#isStopping) this.#onStopSignal(129);
    });
    process.on('SIGUSR2', () => {
      this.#isDebugRequested = !this.#isDebugRequested;
    });
    for (const [name, number] of [
      ['SIGTERM', 15],
      ['SIGINT', 2],
    ] as const) {
      process.on(name, () => this.#onStopSignal(128 + number));
    }
  }

  attachDaemon(daemon: Daemon): void {
    this.#daemon = daemon;
    const normalLevel = daemon.logLevel() === 'debug' ? 'info' : daemon.logLevel();
    const toggleDebug = (): void => {
      daemon.setLogLevel(daemon.logLevel() === 'debug' ? normalLevel : 'debug');
    };
    if (this.#isDebugRequested) toggleDebug();
    process.on('SIGUSR2', toggleDebug);
  }

  #onStopSignal(immediateStatus: number): void {
    if (this.#daemon === null || this.#isStopping) process.exit(immediateStatus);
    this.#isStopping = true;
    const shutdownTimer = setTimeout(() => {
      const words = `shutdown did not finish within ${limits.stopMs / 1000} s; exiting immediately, which is safe`;
      this.#printStopError(`doozerd: ${words}`);
      process.exit(1);
    }, limits.stopMs);
    shutdownTimer.unref();
    this.#daemon.stop().catch((error: unknown) => {
      this.#printStopError(formatFatalError(error));
      process.exit(1);
    });
  }
}
