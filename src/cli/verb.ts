import type { ClusterError } from '../base/index.ts';
import type { ConnectOptions } from '../client/connect/index.ts';
import type { Client } from '../client/index.ts';
import type { Flag } from './flag-table.ts';
import {
  type ParsedFlags,
  parseFlagsOfProgram,
  parseGoFlags,
  parseSpreadFlags,
} from './go-flags.ts';
import type { Json } from './output.ts';
import type { Terminal } from './terminal.ts';

/** What the options and the process give a command. */
export type VerbContext = {
  readonly terminal: Terminal;
  /**
   * The connection, made at the first call; `signal` stops looking for a node. `flags`: those that say where,
   * instead of this command's own.
   */
  readonly connect: (signal?: AbortSignal, flags?: ParsedFlags) => Promise<Client>;
  /** What `connect` goes by, for programs that stay and connect anew. @throws Complaint. */
  readonly connectOptions: () => Promise<ConnectOptions>;
  /** The node at `address`, and no other, within `timeoutMs`; to be closed by the caller. */
  readonly connectTo: (address: string, timeoutMs: number) => Promise<Client>;
  /** All options as they were given, for those that only one command has. */
  readonly flags: Pick<ParsedFlags, 'given'>;
  /** `-r`; `null`: the current revision. */
  readonly revision: number | null;
  /** `-t`; 0: for ever. */
  readonly timeoutMs: number;
  /** The URIs in use. */
  readonly uri: string;
  /** Empty: there is no boot cluster. */
  readonly bootUri: string;
  /** `-length` and `-grace`; `null`: not given. */
  readonly lengthMs: number | null;
  readonly graceMs: number | null;
  /** `-force`. */
  readonly isForced: boolean;
  /** `-json`. */
  readonly isJson: boolean;
  /** Prints `plain` as it is, or, with -json, `value` on a line. @throws as `Terminal.write`. */
  readonly print: (plain: string | Uint8Array, value: Json) => Promise<void>;
  /** Writes a line or an error to standard error and goes on. */
  readonly note: (what: string | ClusterError) => void;
  /** Every command there is. */
  readonly verbs: readonly Verb[];
  /** The help of the command called `name`. */
  readonly helpOf: (name: string) => string;
};

/** One command of `doozer`. */
export type Verb = {
  readonly name: string;
  /** Names of its arguments. In brackets: optional; with dots at the end: as many as there are. */
  readonly args: readonly string[];
  /** Its first argument is a command again: options may stand behind that, too. */
  readonly hasActions?: boolean;
  /** A program stands behind `--`: options may stand behind the first argument, too. */
  readonly hasProgram?: boolean;
  /** How its arguments are shown, where their names alone would not say it. */
  readonly usage?: string;
  /** What an argument may be, by its name: for completion. Paths, globs and programs need no list. */
  readonly words?: Readonly<Record<string, readonly string[]>>;
  /** The flags that the command reads, besides the global ones. */
  readonly flags?: readonly Flag[];
  /** One line for the list of commands. */
  readonly summary: string;
  /** What `doozer help` adds to usage and summary. */
  readonly help: string;
  /** Resolves with the exit status; without one it is 0. */
  readonly run: (context: VerbContext, args: readonly string[]) => Promise<number | undefined>;
};

/** How its words are read. */
export const flagParserOf = (verb: Pick<Verb, 'hasActions' | 'hasProgram'> | undefined) => {
  if (verb?.hasProgram === true) return parseFlagsOfProgram;
  return verb?.hasActions === true ? parseSpreadFlags : parseGoFlags;
};

/** Its arguments as they are shown. */
export const argumentsOf = ({ args, usage }: Verb): string =>
  usage ?? args.map(argumentForm).join(' ');

/** As commander takes it. */
export const argumentForm = (name: string): string => (name.startsWith('[') ? name : `<${name}>`);
