// What a program and the thread of its nodes tell each other: one port for each node.
import type { MessagePort } from 'node:worker_threads';
import { ClusterError, type ErrorCode } from '../../base/index.ts';
import type { NodeConfig } from '../daemon/config/index.ts';
import type { LogLine } from './types.ts';

/** What is known of a node before it runs. The thread adds the version, and where its log goes. */
export type NodeOrders = NodeConfig;

/** To the thread. */
export type ToThread = {
  /** One for each node. Several are a cluster, and in memory. */
  readonly ports: readonly MessagePort[];
  readonly orders: NodeOrders;
  readonly logTo: 'program' | 'standard error' | 'nowhere';
};

/** To a node. `heard`: the program has taken a line of the log. */
export type ToNode = 'stop' | 'stop with all' | 'heard';

export type FromNode =
  | { readonly kind: 'began'; readonly id: string }
  | { readonly kind: 'ready'; readonly address: string; readonly webAddress: string | null }
  /** What the start waits for. */
  | { readonly kind: 'waits'; readonly why: string }
  | { readonly kind: 'log'; readonly line: LogLine }
  | { readonly kind: 'ended'; readonly error: SentError | null };

/** An error between threads, where its class would be lost. */
export type SentError = { readonly code: ErrorCode | null; readonly error: Error };

export function packError(thrown: unknown): SentError {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const code = error instanceof ClusterError ? error.code : null;
  // A cause may hold what cannot be sent; its words are in the message.
  const sent = new Error(error.message);
  if (error.stack !== undefined) sent.stack = error.stack;
  return { code, error: sent };
}

export function unpackError({ code, error }: SentError): Error {
  return code === null ? error : new ClusterError(code, error.message, { cause: error });
}
