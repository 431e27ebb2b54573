// Runs the body of a command with its `CommandContext`.
import type { Command } from 'commander';
import type { ConnectOptions } from '../../client/connect/index.ts';
import { completeTlsFiles, uriWithAddress } from '../../client/discovery/index.ts';
import type { Client } from '../../client/index.ts';
import { OperationError } from '../../operations/errors.ts';
import type { ConnectionPurpose } from '../../protocol/native/index.ts';
import {
  type ClusterOptions,
  getBootUri,
  getUri,
  withAddressHint,
} from '../kit/arguments/cluster-address.ts';
import { listCommandPath } from '../kit/arguments/command-line.ts';
import { readInsistence } from '../kit/insistence.ts';
import { CliError, status } from '../kit/output/cli-error.ts';
import { errorJson, errorText } from '../kit/output/errors.ts';
import { jsonLine } from '../kit/output/output.ts';
import { ignoringClosedOutput, orInterrupted, type Terminal } from '../kit/terminal.ts';
import { beginChange, describeCommand } from './begin-change.ts';
import type { Action, ActionTraits, CommandContext, CommandPurpose } from './subcommand.ts';

/** How long a command tries to connect. Those that wait anyway then try again (`untilAvailable`). */
const openTimeoutMs = 4000;
/** An operator may be far from the cluster. The rest of the time remains for the first request. */
const attemptShare = 0.75;

/** How a command introduces itself to nodes. */
type Caller = {
  readonly program: string;
  readonly purpose: ConnectionPurpose | null;
  readonly change: CommandPurpose;
};

/** The options that mean the same in every command that has them. */
type SharedOptions = ClusterOptions & {
  readonly json?: boolean;
  readonly revision?: number;
  readonly timeout?: number;
  readonly length?: number;
  readonly grace?: number;
};

/** Runs `action` with a lazily opened connection, which it always closes. Resolves with the exit status. */
export async function runAction<Options>(
  command: Command,
  action: Action<Options>,
  { isForOperators, outlivesReader }: ActionTraits,
  raw: Terminal,
): Promise<number> {
  const terminal = outlivesReader ? ignoringClosedOutput(raw) : raw;
  const options = command.optsWithGlobals<Options & SharedOptions>();
  const { json: isJson = false, revision = -1 } = options;
  const caller: Caller = {
    program: listCommandPath(command).slice(0, 2).join(' '),
    purpose: isForOperators ? 'operator' : null,
    change: describeCommand(command),
  };
  let client: Client | null = null;
  const context: CommandContext<Options> = {
    ...readInsistence(command),
    terminal,
    isJson,
    print: (plain, value) => terminal.write(isJson ? jsonLine(value) : plain),
    printNotice: (what) => {
      const isLine = typeof what === 'string';
      if (isJson) terminal.printError(JSON.stringify(isLine ? { message: what } : errorJson(what)));
      else
        terminal.printError(
          isLine ? what : errorText(what, terminal.showProgressLine !== undefined),
        );
    },
    connect: async (signal = terminal.interrupted, where = options) => {
      if (client !== null) return client;
      client = await open(caller, where, terminal, signal);
      return client;
    },
    connectOptions: async () => ({
      ...(await createConnectOptions(options, terminal)),
      client: caller.program,
    }),
    addHint: (error) => withAddressHint(error, options, terminal),
    connectTo: (address, timeoutMs) => openAt(address, { ...caller, timeoutMs }, options, terminal),
    options,
    purpose: caller.change,
    // As everywhere in doozer, a revision below 1 counts as 1.
    revision: revision === -1 ? null : Math.max(1, revision),
    timeoutMs: Math.max(0, options.timeout ?? 0),
    // A command that needs no cluster must work without a usable address.
    get uri() {
      return getUri(options, terminal);
    },
    bootUri: getBootUri(options, terminal),
    leaseLengthMs: options.length ?? null,
    graceMs: options.grace ?? null,
  };
  // The original's commands all accept -r and -t.
  for (const option of command.options) {
    if (option.hidden && command.getOptionValue(option.attributeName()) !== undefined)
      context.printNotice(`doozer: ${option.short} has no effect on ${command.name()}`);
  }
  try {
    const work = action(context, command.args).then(
      (exit) => exit ?? status.done,
      rethrowAsCliError,
    );
    return (await orInterrupted(terminal, work)) ?? status.interrupted;
  } finally {
    await (client as Client | null)?.close();
  }
}

async function open(
  { change, program, purpose }: Caller,
  cluster: ClusterOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<Client> {
  const options = await createConnectOptions(cluster, terminal);
  const { connectFor } = await import('../../client/connect/routed/index.ts');
  const client = await connectFor(purpose, {
    ...options,
    client: program,
    signal,
    openTimeoutMs,
    ...(purpose === 'operator' && { connectTimeoutMs: attemptShare * openTimeoutMs }),
  }).catch((error: unknown) => {
    throw withAddressHint(error, cluster, terminal);
  });
  beginChange(client, change);
  return client;
}

/** Builds the connection options from the command's options and the environment. */
async function createConnectOptions(
  cluster: ClusterOptions,
  terminal: Terminal,
): Promise<ConnectOptions> {
  const uriText = getUri(cluster, terminal);
  const bootText = getBootUri(cluster, terminal);
  // Imported lazily, so that help and usage errors do not load the networking code.
  const { parseUri } = await import('../../client/connect/index.ts');
  const uri = parseUri(uriText);
  if (uri.kind === 'invalid') throw new CliError(`Error: invalid uri: ${uri.reason}`);
  if (uri.tls?.caFile !== undefined) {
    // A command such as gateway would otherwise retry forever.
    const { checkInlineAuthorities } = await import('../../io/tls/index.ts');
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
  cluster: ClusterOptions,
  terminal: Terminal,
): Promise<Client> {
  const { connectFor } = await import('../../client/connect/routed/index.ts');
  const { parseUri } = await import('../../client/connect/index.ts');
  const uri = uriWithAddress(getUri(cluster, terminal), address);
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

function rethrowAsCliError(error: unknown): never {
  if (!(error instanceof OperationError)) throw error;
  const exitStatus = error.kind === 'conflict' ? status.mismatch : status.failed;
  throw new CliError(`Error: ${error.message}`, exitStatus, { effect: error.effect });
}
