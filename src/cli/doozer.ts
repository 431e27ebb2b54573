import type { ConnectOptions, TlsFiles } from '../client/connect/index.ts';
import { cleanUri, uriAt } from '../client/discovery/index.ts';
import type { Client } from '../client/index.ts';
import { Complaint, status, withHelp } from './complaint.ts';
import { ignoreDebugSignal } from './debug-signal.ts';
import { doozerProgram, takesArguments, usageText, verbHelp } from './doozer-help.ts';
import { errorJson, errorText, lineOf, statusAfter } from './errors.ts';
import { escaping } from './escaping.ts';
import { kindsOf } from './flag-table.ts';
import { isOn, lastGiven, type ParsedFlags, parseGoFlags } from './go-flags.ts';
import { nearest } from './nearest.ts';
import { numberOf } from './numbers.ts';
import { jsonLine } from './output.ts';
import { hideSecrets, nameProcess } from './process-name.ts';
import { defaultUri } from './shared-flags.ts';
import { processSignals } from './signals.ts';
import { ClosedOutput, orInterrupted, processTerminal, type Terminal } from './terminal.ts';
import { tlsVariables, variable } from './variables.ts';
import { argumentsOf, flagParserOf, type Verb, type VerbContext } from './verb.ts';
import { doozerFlagTable, verbs } from './verbs.ts';
import { releaseVersion } from './version.ts';

/** How long a command tries to connect, which allows for a cluster that is just starting. */
const openTimeoutMs = 4000;

const doozerFlags = kindsOf(doozerFlagTable);

/** Runs `doozer` with the given arguments and sets `process.exitCode`. */
export async function runDoozer(argv: readonly string[]): Promise<void> {
  ignoreDebugSignal();
  // This must come first, because setting the title also renames the process.
  hideSecrets();
  nameProcess('doozer');
  const signals = processSignals();
  process.exitCode = await doozer(argv, processTerminal(signals));
  // Standard input may still be open, which would keep the process alive.
  if (signals.interrupted.aborted) process.exit();
}

/** Runs `doozer` on the given terminal and resolves with the exit status. */
export async function doozer(argv: readonly string[], raw: Terminal): Promise<number> {
  const terminal = escaping(raw);
  try {
    return await dispatch(argv, terminal);
  } catch (error) {
    if (error instanceof ClosedOutput) return status.done;
    if (terminal.interrupted.aborted) return status.interrupted;
    if (asksForJson(argv)) terminal.complain(JSON.stringify(errorJson(error)));
    else {
      const explanation = error instanceof Complaint ? error.explanation : null;
      const line = lineOf(error, terminal.showLine !== undefined);
      terminal.complain(explanation === null ? line : `${line}\n${explanation}`);
    }
    return statusAfter(error);
  }
}

async function dispatch(argv: readonly string[], terminal: Terminal): Promise<number> {
  const program = doozerProgram(verbs);
  const before = readFlags(argv);
  if (isOn(before, 'h')) {
    terminal.complain(usageText(program).trimEnd());
    return status.done;
  }
  if (isOn(before, 'v')) {
    const version = releaseVersion();
    const asJson = isOn(before, 'json');
    await terminal.write(asJson ? jsonLine({ program: 'doozer', version }) : `doozer ${version}\n`);
    return status.done;
  }
  const [name, ...words] = before.rest;
  const verb = verbs.find((known) => known.name === name);
  const command = program.commands.find((known) => known.name() === name);
  if (name === undefined) {
    // A user who gives no arguments probably wants the help.
    const explanation = usageText(program).trimEnd();
    throw new Complaint('doozer: missing command', status.usage, { explanation });
  }
  if (verb === undefined || command === undefined) {
    const near = othersWords[name] ?? nearest(name, verbNames);
    const hint = near === null ? '' : `; did you mean "${near}"?`;
    const line = `doozer: unknown command "${name}"${hint} (see "doozer -h")`;
    throw new Complaint(line, status.usage);
  }
  const after = readFlags(words, verb);
  const flags = { ...after, given: [...before.given, ...after.given] };
  if (isOn(flags, 'h')) {
    await terminal.write(verbHelp(verbs, name));
    return status.done;
  }
  if (!(await takesArguments(command, after.rest))) {
    const use = `doozer ${name} [options] ${argumentsOf(verb)}`.trimEnd();
    const isLate = after.rest.some((word) => /^--?[a-z]/i.test(word));
    const hint = isLate ? '; options must come before the first argument' : '';
    throw new Complaint(`doozer: wrong number of arguments; use: ${use}${hint}`, status.usage);
  }
  return withClient(`doozer ${name}`, flags, terminal, async (context) => {
    for (const idle of idleFlags(flags, name)) {
      context.note(`doozer: -${idle} has no effect on ${name}`);
    }
    return (await verb.run(context, after.rest)) ?? status.done;
  });
}

const verbNames = verbs.map(({ name }) => name);

/** Maps command names from other tools to ours, for suggestions. */
const othersWords: Readonly<Record<string, string | undefined>> = Object.assign(
  Object.create(null),
  { cat: 'get', create: 'add', delete: 'del', health: 'status', ls: 'find', put: 'set', rm: 'del' },
);

/** Returns the given flags that the command does not use. They are accepted for compatibility. */
function idleFlags({ given }: Pick<ParsedFlags, 'given'>, verb: string): Iterable<string> {
  const isIdle = (name: string) =>
    doozerFlagTable.find((flag) => flag.name === name)?.verbs?.includes(verb) === false;
  return new Set(given.map(([name]) => name).filter(isIdle));
}

/**
 * Returns true if -json is among the options, so that errors in other options are also printed as
 * JSON.
 */
function asksForJson(argv: readonly string[]): boolean {
  const before = parseGoFlags(argv, doozerFlags);
  const [name, ...words] = before.kind === 'parsed' ? before.rest : [];
  const after = parseFlags(
    words,
    verbs.find((known) => known.name === name),
  );
  return isOn({ given: [...before.given, ...after.given] }, 'json');
}

const parseFlags = (words: readonly string[], verb: Verb | undefined) =>
  flagParserOf(verb)(words, doozerFlags);

/**
 * Parses and validates the flags before any request is sent. @throws CliError for an invalid value.
 */
function readFlags(words: readonly string[], verb?: Verb): ParsedFlags {
  const flags = parseFlags(words, verb);
  if (flags.kind === 'bad') throw new Complaint(withHelp('doozer', flags.reason));
  const command = verb ?? verbs.find(({ name }) => name === flags.rest[0]);
  for (const flag of doozerFlagTable) {
    const own = command?.flags?.find(({ name }) => name === flag.name);
    (own ?? flag).validate?.(flags);
  }
  return flags;
}

/**
 * Runs `work` with a lazily opened connection, and always closes it. `program` is the client name
 * reported to nodes.
 */
async function withClient(
  program: string,
  flags: ParsedFlags,
  terminal: Terminal,
  work: (context: VerbContext) => Promise<number>,
): Promise<number> {
  let client: Client | null = null;
  const revision = numberOf(flags, 'r') ?? -1;
  const isJson = isOn(flags, 'json');
  const context: VerbContext = {
    terminal,
    isJson,
    isForced: isOn(flags, 'force'),
    print: (plain, value) => terminal.write(isJson ? jsonLine(value) : plain),
    note: (what) => {
      const isLine = typeof what === 'string';
      if (isJson) terminal.complain(JSON.stringify(isLine ? { message: what } : errorJson(what)));
      else terminal.complain(isLine ? what : errorText(what, terminal.showLine !== undefined));
    },
    connect: async (signal = terminal.interrupted, where = flags) => {
      client ??= await open(program, where, terminal, signal);
      return client;
    },
    connectOptions: async () => ({ ...(await whereOf(flags, terminal)), client: program }),
    connectTo: (address, timeoutMs) => openAt(address, { timeoutMs, program }, flags, terminal),
    flags,
    // As everywhere in doozer, a revision below 1 counts as 1.
    revision: revision === -1 ? null : Math.max(1, revision),
    timeoutMs: Math.max(0, numberOf(flags, 't') ?? 0),
    uri: uriOf(flags, terminal),
    bootUri: bootUriOf(flags, terminal),
    lengthMs: numberOf(flags, 'length'),
    graceMs: numberOf(flags, 'grace'),
    verbs,
    helpOf: (name) => verbHelp(verbs, name),
  };
  try {
    return (await orInterrupted(terminal, work(context))) ?? status.interrupted;
  } finally {
    await (client as Client | null)?.close();
  }
}

/**
 * Returns the cluster URI in full form, because child programs inherit it and older libraries
 * reject a bare address.
 */
const uriOf = (flags: ParsedFlags, { env }: Pick<Terminal, 'env'>): string =>
  cleanUri(lastGiven(flags, 'a') ?? variable(env, 'DOOZER_URI') ?? defaultUri);

/** Returns the boot cluster's URI in full form, or an empty string if there is none. */
const bootUriOf = (flags: ParsedFlags, { env }: Terminal): string =>
  cleanUri(lastGiven(flags, 'b') ?? variable(env, 'DOOZER_BOOT_URI') ?? '');

/** Returns the TLS files named in the URI, with defaults from the environment. */
function tlsFiles(ofUri: TlsFiles, { env }: Terminal): TlsFiles {
  const { caFile, ...certificate } = tlsVariables(env);
  const own = ofUri.certFile === undefined && certificate;
  return { ...(caFile && { caFile }), ...own, ...ofUri };
}

async function open(
  program: string,
  flags: ParsedFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<Client> {
  const options = await whereOf(flags, terminal);
  const { connect } = await import('../client/connect/index.ts');
  return connect({ ...options, client: program, signal, openTimeoutMs });
}

/** Builds the connection options from the flags and the environment. */
async function whereOf(flags: ParsedFlags, terminal: Terminal): Promise<ConnectOptions> {
  const uriText = uriOf(flags, terminal);
  const bootText = bootUriOf(flags, terminal);
  // Imported lazily, so that help and usage errors do not load the networking code.
  const { parseUri } = await import('../client/connect/index.ts');
  const uri = parseUri(uriText);
  if (uri.kind === 'invalid') throw new Complaint(`Error: invalid uri: ${uri.reason}`);
  const options = {
    uri: uriText,
    ...(uri.tls !== null && { tls: tlsFiles(uri.tls, terminal) }),
  };
  if (bootText === '') {
    if (uri.addresses.length > 0) return options;
    throw new Complaint('Error: invalid uri: "cn" without "ca" needs -b or DOOZER_BOOT_URI');
  }
  const boot = parseUri(bootText);
  if (boot.kind === 'invalid') throw new Complaint(`Error: invalid uri: ${boot.reason}`);
  const isTls = (uri.clusterName !== null && boot.tls !== null) || uri.tls !== null;
  const tls = isTls && { tls: tlsFiles(uri.tls ?? {}, terminal) };
  return { ...options, ...tls, bootUri: bootText };
}

/** Connects to one node, with the scheme and secret of the cluster URI. */
async function openAt(
  address: string,
  { program, timeoutMs }: { readonly program: string; readonly timeoutMs: number },
  flags: ParsedFlags,
  terminal: Terminal,
): Promise<Client> {
  const { connect, parseUri } = await import('../client/connect/index.ts');
  const uri = uriAt(uriOf(flags, terminal), address);
  const parsed = parseUri(uri);
  return connect({
    uri,
    client: program,
    ...(parsed.kind === 'uri' && parsed.tls && { tls: tlsFiles(parsed.tls, terminal) }),
    onlyThese: true,
    openTimeoutMs: timeoutMs,
    requestTimeoutMs: timeoutMs,
    sessionLengthMs: null,
    signal: terminal.interrupted,
  });
}
