import { ClusterError, limits } from '../../../../base/index.ts';
import {
  type Author,
  type Command,
  encodeReply,
  type Operation,
} from '../../../../core/tree/index.ts';
import { decodeEnvelope } from '../../../../protocol/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { NodeHandle, ProposalWaiter } from '../../../node/index.ts';
import { permissionDenied } from '../auth/scope.ts';
import { estimateValuesRead } from '../native/sizes.ts';
import { type ClientConnection, defaultServerLimits, type Responder } from './client-connection.ts';
import { PendingRequest } from './pending-requests.ts';
import { checkDeletableTree, checkPath, checkPrefix } from './validation.ts';

type RelayRequest = Extract<NativeRequest, { readonly kind: 'relay' }>;

export type RelayDeps = {
  /** See `Authenticator.checkRelayedCommand`. */
  readonly checkRelayedCommand: (author: Author | null, command: Command) => ClusterError | null;
  readonly sink: { readonly sendReply: (reply: NativeReply) => void };
};

/**
 * Proposes a write that a replica relays for its client. The replica authenticated the client; this
 * node checks the account's permissions.
 */
export function proposeRelayedWrite(
  responder: Responder<NativeRequest>,
  request: RelayRequest,
  { checkRelayedCommand, sink }: RelayDeps,
): void {
  const { client } = responder;
  const { operatorNode: node } = client;
  if (node === null) return responder.onError(request, permissionDenied());
  const { ackedBelow, by, changeTag, command, seq, session } = decodeEnvelope(request.command);
  const reason =
    validateRelayedCommand(command, request.command.length) ?? checkRelayedCommand(by, command);
  if (reason !== null) return responder.onError(request, reason);
  // This node may lag behind `auth enable`, so `apply` must see that the sender is anonymous.
  const author = client.author.name === '' ? { ...(by ?? client.author), name: '' } : by;
  const bytes =
    responder.estimateRequest(request) + estimateValuesRead(listOperations(command), node);
  const pending = new PendingRequest<NativeRequest>(responder, request, 'unknown', bytes);
  const waiter: ProposalWaiter = {
    onApplied: (answer) =>
      pending.finish(() => {
        const reply = encodeReply(answer);
        responder.responseGate.sendWhenReady(reply.length, () =>
          sink.sendReply({ kind: 'relayed', tag: request.tag, reply }),
        );
      }),
    onFailed: (error) => pending.onFailed(error),
  };
  try {
    node.propose({
      command,
      waiter,
      inSession: { session, seq, ackedBelow },
      author: author === null ? undefined : shareAuthor(client, author),
      changeTag,
    });
  } catch (error) {
    pending.onException(error);
  }
}

const authorsByReplica = new WeakMap<ClientConnection, Map<string, Author>>();

/**
 * Returns the same object for an author's writes in flight, because the node keeps only the writes
 * with the same object in order.
 */
function shareAuthor(replica: ClientConnection, author: Author): Author {
  const isOnlyRequest = replica.pendingRequestCount === 1;
  const authors = (!isOnlyRequest && authorsByReplica.get(replica)) || new Map<string, Author>();
  authorsByReplica.set(replica, authors);
  const key = `${author.address} ${author.name}`;
  const shared = authors.get(key) ?? author;
  if (authors.size >= limits.connectionsMax) authors.clear();
  authors.set(key, shared);
  return shared;
}

/** Passes a read barrier for a replica, and responds with the log index that it must reach. */
export function serveReadBarrier(
  responder: Responder<NativeRequest>,
  request: NativeRequest,
  node: NodeHandle,
  { sink }: RelayDeps,
): void {
  const pending = new PendingRequest<NativeRequest>(responder, request, 'none');
  const respond = (): void =>
    sink.sendReply({ kind: 'index', tag: request.tag, index: node.view().appliedIndex });
  try {
    node.read({
      onReady: () => pending.finish(respond),
      onFailed: (error) => pending.onFailed(error),
    });
  } catch (error) {
    pending.onException(error);
  }
}

/**
 * The size limit of a relayed command. It is above the largest valid command, and small enough
 * for a Raft append message with the command to fit in a peer frame.
 */
const commandBytesMax = limits.requestFrameBytesMax - limits.batchBytesMax;

/**
 * Repeats the replica's checks, since any client with full access can send this request. The
 * command decoder and the tree accept more characters in a path than the snapshot decoder, so such
 * a file would prevent every restart.
 */
export function validateRelayedCommand(command: Command, bytes: number): ClusterError | null {
  if (bytes > commandBytesMax) {
    const message = `Cannot relay a command of ${bytes} bytes: the limit is ${commandBytesMax}`;
    return new ClusterError('ERR_TOO_LARGE', message);
  }
  if (command.kind === 'advanceTime')
    return new ClusterError('ERR_BAD_ARGUMENT', 'Cannot relay the time: only the leader logs it');
  if (command.kind === 'deleteTree') {
    const checked = checkDeletableTree(command.path, defaultServerLimits);
    if (checked instanceof ClusterError) return checked;
  }
  for (const operation of listOperations(command)) {
    const checked =
      operation.kind === 'create'
        ? checkPrefix(operation.prefix, defaultServerLimits)
        : checkPath(operation.path, defaultServerLimits);
    if (checked instanceof ClusterError) return checked;
  }
  return null;
}

function listOperations(command: Command): readonly Operation[] {
  switch (command.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count':
      return [command];
    case 'enqueue':
      return [{ ...command, kind: 'create' }];
    case 'transaction':
      return [...command.ifTrue, ...command.ifFalse];
    default:
      return [];
  }
}
