// The messages between a program and the worker thread of its nodes. Each node has one message
// port.
import type { MessagePort } from 'node:worker_threads';
import { ClusterError, type ErrorCode } from '../../base/index.ts';
import type { NodeConfig } from '../daemon/config/index.ts';
import type { LogLine } from './types.ts';

/** The configuration of a node. The worker adds the version and the log destination. */
export type EmbeddedNodeConfig = NodeConfig;

/**
 * What the worker starts: a single node, all members of a new in-memory cluster, or the member of
 * that cluster with this index again.
 */
export type StartTarget = 'node' | 'cluster' | number;

/** A message to the worker. `discard` frees the data of its stopped cluster. */
export type MessageToWorker = StartNodesMessage | SkipTimeMessage | 'discard';

/** Tells the worker to move its cluster's time. It replies on the port with a `SerialisedError` or `null`. */
type SkipTimeMessage = {
  readonly skippedMs: number;
  readonly port: MessagePort;
};

/** Tells the worker to start nodes. */
export type StartNodesMessage = {
  readonly target: StartTarget;
  /** One port for each node. */
  readonly ports: readonly MessagePort[];
  readonly config: EmbeddedNodeConfig;
  readonly logTo: 'program' | 'standard error' | 'nowhere';
};

/** A message to a node. `heard` acknowledges one log line. */
export type MessageToNode = 'stop' | 'stop with all' | 'logReceived';

export type MessageFromNode =
  | { readonly kind: 'began'; readonly id: string }
  | {
      readonly kind: 'ready';
      readonly address: string;
      readonly webAddress: string | null;
      readonly etcdAddress: string | null;
      readonly clusterId: string | null;
    }
  /** The reason why startup has not finished. */
  | { readonly kind: 'waiting'; readonly reason: string }
  | { readonly kind: 'log'; readonly line: LogLine }
  | { readonly kind: 'ended'; readonly error: SerialisedError | null };

/**
 * An error in a form that can be sent between threads. Cloning drops the error's class, so its code
 * is sent separately.
 */
export type SerialisedError = { readonly code: ErrorCode | null; readonly error: Error };

export function packError(thrown: unknown): SerialisedError {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const code = error instanceof ClusterError ? error.code : null;
  // The cause may not be cloneable, and its text is already in the message.
  const sent = new Error(error.message);
  if (error.stack !== undefined) sent.stack = error.stack;
  return { code, error: sent };
}

export function unpackError({ code, error }: SerialisedError): Error {
  return code === null ? error : new ClusterError(code, error.message, { cause: error });
}
