import { ClusterError, limits } from '../../../../base/index.ts';
import {
  type Author,
  type Command,
  encodeReply,
  type Operation,
} from '../../../../core/tree/index.ts';
import { decodeEnvelope } from '../../../../protocol/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { ProposalWaiter } from '../../../node/index.ts';
import { denied } from '../auth/scope.ts';
import { checkPath, checkPrefix } from './checks.ts';
import { type Answerer, defaultServerLimits } from './client-connection.ts';
import { Pending } from './pending.ts';

type RelayRequest = Extract<NativeRequest, { readonly kind: 'relay' }>;

export type RelayParts = {
  /** See `Authenticator.refusalTo`. */
  readonly refusalTo: (author: Author | null, command: Command) => ClusterError | null;
  readonly sink: { readonly answer: (reply: NativeReply, pinBytes: number) => void };
};

/**
 * Proposes a write that a replica relays for its client. The replica authenticated the client; this
 * node checks the account's permissions.
 */
export function relay(
  answerer: Answerer<NativeRequest>,
  request: RelayRequest,
  { refusalTo, sink }: RelayParts,
): void {
  const { client } = answerer;
  const { operated: node } = client;
  const stranger = client.refusalTo('operate');
  if (stranger !== null || node === null) return answerer.refuse(request, stranger ?? denied());
  const { ackedBelow, by, command, seq, session } = decodeEnvelope(request.command);
  const why = checkRelayed(command, request.command.length) ?? refusalTo(by, command);
  if (why !== null) return answerer.refuse(request, why);
  const pending = new Pending<NativeRequest>(answerer, request, 'unknown');
  const waiter: ProposalWaiter = {
    applied: (answer) =>
      pending.finish(() => {
        const reply = encodeReply(answer);
        sink.answer({ kind: 'relayed', tag: request.tag, reply }, reply.length);
      }),
    failed: (error) => pending.failed(error),
  };
  try {
    node.propose(command, waiter, { session, seq, ackedBelow }, by ?? undefined);
  } catch (error) {
    pending.threw(error);
  }
}

/** Well above the largest valid command, and small enough that an append with it fits a peer frame. */
const commandBytesMax = limits.frameBytesMax / 2;

/**
 * Repeats the replica's checks, since any client with full access can send this request. The
 * command decoder and the tree accept more characters in a path than the snapshot decoder, so such
 * a file would prevent every restart.
 */
export function checkRelayed(command: Command, bytes: number): ClusterError | null {
  if (bytes > commandBytesMax) {
    const message = `Cannot relay a command of ${bytes} bytes: the limit is ${commandBytesMax}`;
    return new ClusterError('ERR_TOO_LARGE', message);
  }
  for (const operation of operationsOf(command)) {
    const checked =
      operation.kind === 'create'
        ? checkPrefix(operation.prefix, defaultServerLimits)
        : checkPath(operation.path, defaultServerLimits);
    if (checked instanceof ClusterError) return checked;
  }
  return null;
}

function operationsOf(command: Command): readonly Operation[] {
  switch (command.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count':
      return [command];
    case 'transaction':
      return [...command.ifTrue, ...command.ifFalse];
    default:
      return [];
  }
}
