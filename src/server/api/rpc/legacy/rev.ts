import { type ClusterError, type ErrorCode, internalError } from '../../../../base/index.ts';
import type { View } from '../../../../core/tree/index.ts';
import type { DoozerRequest, DoozerResponse } from '../../../../protocol/legacy/index.ts';
import type { ViewWaiter } from '../../../node/index.ts';
import type { ClientConnection } from '../common/client-connection.ts';
import type { ReplySequencer, ReplySlot } from '../common/reply-sequencer.ts';
import { errorResponse, revResponse } from './answers.ts';

/** The errors that indicate a lost quorum. REV still responds after these. */
const noQuorumCodes: readonly ErrorCode[] = ['ERR_NO_LEADER', 'ERR_NOT_LEADER', 'ERR_TIMEOUT'];

/**
 * A REV request that is waiting for its read barrier. If the barrier fails for lack of a quorum, it
 * responds with the local revision, because legacy clients start every read with REV and have no
 * fallback.
 */
export class PendingRev implements ViewWaiter {
  readonly #client: ClientConnection;
  readonly #sequencer: ReplySequencer<DoozerResponse>;
  readonly #slot: ReplySlot<DoozerResponse>;
  readonly #tag: number | null;

  constructor(
    client: ClientConnection,
    ordered: ReplySequencer<DoozerResponse>,
    request: DoozerRequest,
  ) {
    this.#client = client;
    this.#sequencer = ordered;
    this.#slot = ordered.reserve(null);
    this.#tag = request.tag;
  }

  ready(view: View): void {
    this.#fill(() => revResponse(this.#tag, view.revision));
  }

  failed(error: ClusterError): void {
    const local = noQuorumCodes.includes(error.code) && !this.#client.closed;
    this.#fill(() =>
      local
        ? revResponse(this.#tag, this.#client.node.view().revision)
        : errorResponse(this.#tag, error),
    );
  }

  threw(error: unknown): void {
    this.#client.errors.report('doozer', error, 'REV');
    if (this.#slot.answer !== null) return;
    this.#sequencer.fill(this.#slot, errorResponse(this.#tag, internalError('none')));
  }

  #fill(response: () => DoozerResponse): void {
    try {
      this.#sequencer.fill(this.#slot, response());
    } catch (error) {
      this.threw(error);
    }
  }
}
