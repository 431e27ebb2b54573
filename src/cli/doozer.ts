import { suggestName } from '../base/index.ts';
import type { ConnectOptions } from '../client/connect/index.ts';
import { completeTlsFiles, uriWithAddress } from '../client/discovery/index.ts';
import type { Client } from '../client/index.ts';
import type { ConnectionPurpose } from '../protocol/native/index.ts';
import { getBootUri, getUri, withAddressHint } from './arguments/cluster-address.ts';
import {
  type CommandLine,
  ignoredFlags,
  parseCommandLine,
  parseCommonFlags,
} from './arguments/command-line.ts';
import { lastGiven, type ParsedFlags, readFlags, spellFlag } from './arguments/flags.ts';
import { adviseOnCommand, adviseOnOption, translateCommandLine } from './arguments/other-tools.ts';
import {
  forceFlag,
  globalFlags,
  graceFlag,
  lengthFlag,
  revisionFlag,
  timeoutFlag,
} from './arguments/shared-flags.ts';
import { beginChange, describeCommand } from './begin-change.ts';
import { subcommandHelp, usageText } from './doozer-help.ts';
import { CliError, status } from './output/cli-error.ts';
import { errorJson, errorText, exitStatusFor, formatErrorLine } from './output/errors.ts';
import { withEscapedOutput } from './output/escaping.ts';
import { jsonLine } from './output/output.ts';
import { ignoreDebugSignal } from './process/debug-signal.ts';
import { recordInherited } from './process/inherited.ts';
import { hideSecrets, nameProcess } from './process/process-name.ts';
import { processSignals } from './process/signals.ts';
import {
  type CommandContext,
  type CommandPurpose,
  formatArguments,
  type Subcommand,
  takesArguments,
} from './subcommand.ts';
import { loadAllSubcommands, loadCommandGroups, subcommandLoaders } from './subcommands.ts';
import {
  ClosedOutput,
  ignoringClosedOutput,
  orInterrupted,
  processTerminal,
  type Terminal,
} from './terminal.ts';
import { releaseVersion } from './version.ts';

/** How long a command tries to connect. Those that wait anyway then try again (`untilAvailable`). */
const openTimeoutMs = 4000;
/** An operator may be far from the cluster. The rest of the time remains for the first request. */
const attemptShare = 0.75;

/** Runs `doozer` with the given arguments and sets `process.exitCode`. */
export async function runDoozer(argv: readonly string[]): Promise<void> {
  // Only a command line with `--` starts a program.
  if (argv.includes('--')) recordInherited();
  ignoreDebugSignal();
  // This must precede `nameProcess`, because setting the title also renames the process.
  hideSecrets();
  nameProcess('doozer');
  const signals = processSignals();
  process.exitCode = await doozer(argv, processTerminal(signals));
  // Standard input may still be open, which would keep the process alive.
  if (signals.interrupted.aborted || process.exitCode === status.interrupted) process.exit();
}

/** Runs `doozer` on the given terminal and resolves with the exit status. */
export async function doozer(argv: readonly string[], raw: Terminal): Promise<number> {
  const terminal = withEscapedOutput(raw);
  const line = await readCommandLine(argv);
  try {
    return await dispatch(line, terminal);
  } catch (error) {
    if (error instanceof ClosedOutput) return status.done;
    if (terminal.interrupted.aborted) return status.interrupted;
    if (readFlags(globalFlags, line.flags).json)
      terminal.printError(JSON.stringify(errorJson(error)));
    else {
      const explanation = error instanceof CliError ? error.explanation : null;
      const text = formatErrorLine(error, terminal.showProgressLine !== undefined);
      terminal.printError(explanation === null ? text : `${text}\n${explanation}`);
    }
    return exitStatusFor(error);
  }
}

async function dispatch(line: CommandLine, terminal: Terminal): Promise<number> {
  const { flags, leadingFlags, name, subcommand } = line;
  const leading = readFlags(globalFlags, leadingFlags);
  if (leading.h || (readFlags(globalFlags, flags).h && subcommand !== undefined)) {
    await terminal.write(subcommandHelp(await loadCommandGroups(), subcommand?.name ?? ''));
    return status.done;
  }
  if (leading.v) {
    const version = releaseVersion();
    await terminal.write(
      leading.json ? jsonLine({ program: 'doozer', version }) : `doozer ${version}\n`,
    );
    return status.done;
  }
  if (flags.kind === 'bad') {
    const command = subcommand === undefined ? 'doozer' : `doozer ${subcommand.name}`;
    const advice = adviseOnOption(flags.unknownName ?? '');
    const reason =
      advice === null ? flags.reason : `${flags.reason.replace(/;.*/s, '')}; ${advice}`;
    throw new CliError(`doozer: ${reason} (see "${command} --help")`);
  }
  if (name === undefined) {
    // A user who gives no arguments probably wants the help.
    const explanation = usageText(await loadCommandGroups()).trimEnd();
    throw new CliError('doozer: missing command', status.usage, { explanation });
  }
  if (subcommand === undefined) {
    const near = suggestName(name, [...subcommandLoaders.keys()]);
    const advice = adviseOnCommand(flags.positionals) ?? (near && `did you mean "${near}"?`);
    const hint = advice === null ? '' : `; ${advice}`;
    throw new CliError(
      `doozer: unknown command "${name}"${hint} (see "doozer --help")`,
      status.usage,
    );
  }
  const values = readFlags(subcommand.flags ?? [], flags);
  if (!takesArguments(subcommand, flags.positionals.length)) {
    const use = `doozer ${name} [options] ${formatArguments(subcommand)}`.trimEnd();
    throw new CliError(`doozer: wrong number of arguments; use: ${use}`, status.usage);
  }
  const used = subcommand.outlivesReader?.(flags.positionals)
    ? ignoringClosedOutput(terminal)
    : terminal;
  const purpose = subcommand.isForOperators ? 'operator' : null;
  const caller: Caller = {
    program: `doozer ${name}`,
    purpose,
    change: describeCommand(subcommand, flags),
  };
  return withClient(caller, flags, used, async (context) => {
    for (const ignored of ignoredFlags(subcommand)) {
      if (lastGiven(flags, ignored.name) === null) continue;
      context.printNotice(`doozer: ${spellFlag(ignored.name)} has no effect on ${name}`);
    }
    return (await subcommand.run({ ...context, flags: values }, flags.positionals)) ?? status.done;
  });
}

export async function readCommandLine(argv: readonly string[]): Promise<CommandLine> {
  const subcommands = await loadSubcommandsFor(argv);
  return translateCommandLine(argv, (words) => parseCommandLine(words, subcommands));
}

/** Loads only the named command, unless its name is unknown or follows an option of some command. */
async function loadSubcommandsFor(argv: readonly string[]): Promise<readonly Subcommand[]> {
  const common = parseCommonFlags(argv);
  if (common.kind === 'bad') return loadAllSubcommands();
  const [name] = common.positionals;
  if (name === undefined) return [];
  const load = subcommandLoaders.get(name);
  return load === undefined ? loadAllSubcommands() : [await load()];
}

/** How a command introduces itself to nodes. */
type Caller = {
  readonly program: string;
  readonly purpose: ConnectionPurpose | null;
  readonly change: CommandPurpose;
};

/** Runs `work` with a lazily opened connection, and always closes it. */
async function withClient(
  caller: Caller,
  flags: ParsedFlags,
  terminal: Terminal,
  work: (context: CommandContext) => Promise<number>,
): Promise<number> {
  let client: Client | null = null;
  const revision = readFlags([revisionFlag], flags).r ?? -1;
  const isJson = readFlags(globalFlags, flags).json;
  const context: CommandContext = {
    terminal,
    isJson,
    isForced: readFlags([forceFlag], flags).force,
    print: (plain, value) => terminal.write(isJson ? jsonLine(value) : plain),
    printNotice: (what) => {
      const isLine = typeof what === 'string';
      if (isJson) terminal.printError(JSON.stringify(isLine ? { message: what } : errorJson(what)));
      else
        terminal.printError(
          isLine ? what : errorText(what, terminal.showProgressLine !== undefined),
        );
    },
    connect: async (signal = terminal.interrupted, where = flags) => {
      if (client !== null) return client;
      client = await open(caller, where, terminal, signal);
      return client;
    },
    connectOptions: async () => ({
      ...(await createConnectOptions(flags, terminal)),
      client: caller.program,
    }),
    addHint: (error) => withAddressHint(error, flags, terminal),
    connectTo: (address, timeoutMs) => openAt(address, { ...caller, timeoutMs }, flags, terminal),
    flags,
    purpose: caller.change,
    // As everywhere in doozer, a revision below 1 counts as 1.
    revision: revision === -1 ? null : Math.max(1, revision),
    timeoutMs: Math.max(0, readFlags([timeoutFlag], flags).t ?? 0),
    uri: getUri(flags, terminal),
    bootUri: getBootUri(flags, terminal),
    leaseLengthMs: readFlags([lengthFlag], flags).length,
    graceMs: readFlags([graceFlag], flags).grace,
    loadCommandGroups,
  };
  try {
    return (await orInterrupted(terminal, work(context))) ?? status.interrupted;
  } finally {
    await (client as Client | null)?.close();
  }
}

async function open(
  { change, program, purpose }: Caller,
  flags: ParsedFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<Client> {
  const options = await createConnectOptions(flags, terminal);
  const { connectFor } = await import('../client/connect/routed/index.ts');
  const client = await connectFor(purpose, {
    ...options,
    client: program,
    signal,
    openTimeoutMs,
    ...(purpose === 'operator' && { connectTimeoutMs: attemptShare * openTimeoutMs }),
  }).catch((error: unknown) => {
    throw withAddressHint(error, flags, terminal);
  });
  beginChange(client, change);
  return client;
}

/** Builds the connection options from the flags and the environment. */
async function createConnectOptions(
  flags: ParsedFlags,
  terminal: Terminal,
): Promise<ConnectOptions> {
  const uriText = getUri(flags, terminal);
  const bootText = getBootUri(flags, terminal);
  // Imported lazily, so that help and usage errors do not load the networking code.
  const { parseUri } = await import('../client/connect/index.ts');
  const uri = parseUri(uriText);
  if (uri.kind === 'invalid') throw new CliError(`Error: invalid uri: ${uri.reason}`);
  if (uri.tls?.caFile !== undefined) {
    // A command such as gateway would otherwise retry forever.
    const { checkInlineAuthorities } = await import('../io/tls/index.ts');
    checkInlineAuthorities(uri.tls.caFile);
  }
  const options = {
    uri: uriText,
    ...(uri.tls !== null && { tls: completeTlsFiles(uri.tls, terminal.env) }),
  };
  if (bootText === '') {
    if (uri.addresses.length > 0) return options;
    throw new CliError('Error: invalid uri: "cn" without "ca" needs --boot or DOOZER_BOOT_URI');
  }
  const boot = parseUri(bootText);
  if (boot.kind === 'invalid') throw new CliError(`Error: invalid uri: ${boot.reason}`);
  const isTls = (uri.clusterName !== null && boot.tls !== null) || uri.tls !== null;
  const tls = isTls && { tls: completeTlsFiles(uri.tls ?? {}, terminal.env) };
  return { ...options, ...tls, bootUri: bootText };
}

/** Connects to one node, with the scheme and secret of the cluster URI. */
async function openAt(
  address: string,
  { program, purpose, timeoutMs }: Caller & { readonly timeoutMs: number },
  flags: ParsedFlags,
  terminal: Terminal,
): Promise<Client> {
  const { connectFor } = await import('../client/connect/routed/index.ts');
  const { parseUri } = await import('../client/connect/index.ts');
  const uri = uriWithAddress(getUri(flags, terminal), address);
  const parsed = parseUri(uri);
  return connectFor(purpose, {
    uri,
    client: program,
    ...(parsed.kind === 'uri' && parsed.tls && { tls: completeTlsFiles(parsed.tls, terminal.env) }),
    onlyThese: true,
    openTimeoutMs: timeoutMs,
    connectTimeoutMs: Math.ceil(attemptShare * timeoutMs),
    requestTimeoutMs: timeoutMs,
    sessionLengthMs: null,
    signal: terminal.interrupted,
  });
}
