import type { ChangePurpose, ClusterError } from '../base/index.ts';
import type { ConnectOptions } from '../client/connect/index.ts';
import type { Client } from '../client/index.ts';
import type { Flag, FlagValues, ParsedFlags } from './arguments/flags.ts';
import type { Json } from './output/output.ts';
import type { Terminal } from './terminal.ts';

export type CommandPurpose = Pick<ChangePurpose, 'action' | 'message'>;

/** The parsed options and the services that are available to a subcommand. */
export type CommandContext<Table extends readonly Flag[] = []> = {
  readonly terminal: Terminal;
  /**
   * Returns the shared client, connecting on the first call. `signal` cancels the attempt, and
   * `flags` replace the command's own flags for locating the cluster.
   */
  readonly connect: (signal?: AbortSignal, flags?: ParsedFlags) => Promise<Client>;
  /**
   * Returns the options that `connect` uses, for long-running commands that manage their own
   * connections. @throws CliError
   */
  readonly connectOptions: () => Promise<ConnectOptions>;
  /** Adds the hint about `--address` to the error of such a connection. */
  readonly addHint: (error: unknown) => unknown;
  /**
   * Connects only to the node at `address`, within `timeoutMs`. The caller must close the client.
   */
  readonly connectTo: (address: string, timeoutMs: number) => Promise<Client>;
  /** The values of the flags of `Table`, and all flags as they were given. */
  readonly flags: FlagValues<Table>;
  /** What the command's writes record about it. */
  readonly purpose: CommandPurpose;
  /** `-r`, or `null` for the current revision. */
  readonly revision: number | null;
  /** `-t`, or 0 for no timeout. */
  readonly timeoutMs: number;
  /** The cluster's URI. */
  readonly uri: string;
  /** The boot cluster's URI, or an empty string if there is none. */
  readonly bootUri: string;
  /** `--length` and `--grace`, or `null` if not given. */
  readonly leaseLengthMs: number | null;
  readonly graceMs: number | null;
  /** True if `--force` was given. */
  readonly isForced: boolean;
  /** True if `--json` was given. */
  readonly isJson: boolean;
  /** Prints `plain` unchanged or, with --json, `value` on one line. Throws like `Terminal.write`. */
  readonly print: (plain: string | Uint8Array, value: Json) => Promise<void>;
  /** Writes a message or a non-fatal error to standard error. */
  readonly printNotice: (what: string | ClusterError) => void;
  /** Loads all subcommands. */
  readonly loadCommandGroups: () => Promise<readonly CommandGroup[]>;
};

/** A subcommand of `doozer`. */
export type Subcommand<Table = readonly Flag[], Context = CommandContext> = {
  readonly name: string;
  /** The argument names. Brackets mark an optional argument, and trailing dots a variadic one. */
  readonly argumentNames: readonly string[];
  /** True if the command inspects or repairs a cluster, and so must work on a node at its connection limit. */
  readonly isForOperators?: boolean;
  /** True if the first argument is an action. `--` then protects only the next word. */
  readonly takesAction?: boolean;
  /** True if a program follows the first argument and `--`. */
  readonly takesProgram?: boolean;
  /** True if every word from the first argument on is an argument, even if it looks like an option. */
  readonly hasRawArguments?: boolean;
  /**
   * Returns true if the command prints between its writes. It then continues when a reader such as
   * `head` exits, which ends any other command with success.
   */
  readonly outlivesReader?: (args: readonly string[]) => boolean;
  /** The usage text, if the argument names alone are not enough. */
  readonly usage?: string;
  /**
   * The possible values of each argument, for completion. Paths, globs and programs need no list.
   */
  readonly choicesByArgument?: Readonly<Record<string, readonly string[]>>;
  /** The flags that the command reads, besides the global ones. */
  readonly flags?: Table;
  /** One line for the list of commands. */
  readonly summary: string;
  /** The text that `doozer help` prints after the usage line. */
  readonly help: string;
  /** Command lines for the end of the help, unless `help` contains some. */
  readonly examples?: readonly string[];
  /** Resolves with the exit status, or `undefined` for 0. */
  readonly run: (context: Context, args: readonly string[]) => Promise<number | undefined>;
};

/** Types the flags that `run` receives by their definitions. */
export const defineCommand = <const Table extends readonly Flag[]>(
  command: Subcommand<Table, CommandContext<Table>>,
): Subcommand => command as Subcommand;

/** The subcommands under one heading of the help. */
export type CommandGroup = { readonly title: string; readonly commands: readonly Subcommand[] };

/** Formats a subcommand's arguments for its usage line. */
export const formatArguments = ({ argumentNames: args, usage }: Subcommand): string =>
  usage ?? args.map(formatArgument).join(' ');

/** Formats an argument name in commander's syntax. */
export const formatArgument = (name: string): string => (name.startsWith('[') ? name : `<${name}>`);

/** Returns true if the subcommand accepts `count` arguments. */
export const takesArguments = ({ argumentNames: args }: Subcommand, count: number): boolean =>
  count >= args.filter((name) => !name.startsWith('[')).length &&
  (count <= args.length || args.at(-1)?.includes('...') === true);
