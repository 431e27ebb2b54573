import type { ClusterError } from '../base/index.ts';
import type { ProposalWaiter } from '../node/index.ts';
import type { NativeReply, NativeRequest } from '../protocol/client/index.ts';
import { decodeEnvelope } from '../protocol/index.ts';
import { type Author, type Command, encodeReply } from '../tree/index.ts';
import type { Answerer } from './client-connection.ts';
import { Pending } from './pending.ts';
import { denied } from './scope.ts';

type RelayRequest = Extract<NativeRequest, { readonly kind: 'relay' }>;

export type RelayParts = {
  /** See `Access`. */
  readonly refusalTo: (author: Author | null, command: Command) => ClusterError | null;
  readonly sink: { readonly answer: (reply: NativeReply, pinBytes: number) => void };
};

/** Does what a client asked of a replica. There it showed its secret; what its name may do is judged here. */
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
  const why = refusalTo(by, command);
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
