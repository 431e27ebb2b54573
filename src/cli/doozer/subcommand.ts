import type { Command } from 'commander';
import type { ChangePurpose, ClusterError } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';
import type { ClusterOptions } from '../kit/arguments/cluster-address.ts';
import type { Insistence } from '../kit/insistence.ts';
import type { Json } from '../kit/output/output.ts';
import type { Terminal } from '../kit/terminal.ts';

export type CommandPurpose = Pick<ChangePurpose, 'action' | 'message'>;

/** The parsed options and the services that are available to a subcommand. */
export type CommandContext<Options = unknown> = Insistence & {
  readonly terminal: Terminal;
  /**
   * Returns the shared client, connecting on the first call. `signal` cancels the attempt, and
   * `cluster` replaces the command's own options for locating the cluster.
   */
  readonly connect: (signal?: AbortSignal, cluster?: ClusterOptions) => Promise<Client>;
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
  /** The options as commander has parsed them, including the global ones. */
  readonly options: Options & ClusterOptions;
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
  /** True if `--json` was given. */
  readonly isJson: boolean;
  /** Prints `plain` unchanged or, with --json, `value` on one line. Throws like `Terminal.write`. */
  readonly print: (plain: string | Uint8Array, value: Json) => Promise<void>;
  /** Writes a message or a non-fatal error to standard error. */
  readonly printNotice: (what: string | ClusterError) => void;
};

/** The body of a command. Resolves with the exit status, or with nothing for 0. */
export type Action<Options = unknown> = (
  context: CommandContext<Options>,
  args: readonly string[],
  // biome-ignore lint/suspicious/noConfusingVoidType: most actions return nothing.
) => Promise<number | undefined | void>;

export type ActionTraits = {
  /** True if the command inspects or repairs a cluster, and so must work on a node at its connection limit. */
  readonly isForOperators?: boolean;
  /**
   * True if the command prints between its writes. It then continues when a reader such as `head`
   * exits, which ends any other command with success.
   */
  readonly outlivesReader?: boolean;
};

/** Returns a handler for commander's `action`, which loads the command's body only when it runs. */
export type Act = <Options>(
  load: () => Promise<Action<Options>>,
  traits?: ActionTraits,
) => (this: Command) => Promise<void>;
