import { type ClusterError, type ErrorCode, internalError } from '../../../../base/index.ts';
import type { View } from '../../../../core/tree/index.ts';
import type { DoozerRequest, DoozerResponse } from '../../../../protocol/legacy/index.ts';
import type { ViewWaiter } from '../../../node/index.ts';
import type { ClientConnection } from '../common/client-connection.ts';
import type { Ordered, Place } from '../common/ordered.ts';
import { failed, revIs } from './answers.ts';

/** The errors that indicate a lost quorum. REV still responds after these. */
const noQuorum: readonly ErrorCode[] = ['ERR_NO_LEADER', 'ERR_NOT_LEADER', 'ERR_TIMEOUT'];

/**
 * A REV request that is waiting for its read barrier. If the barrier fails for lack of a quorum, it
 * responds with the local revision, because legacy clients start every read with REV and have no
 * fallback.
 */
export class PendingRev implements ViewWaiter {
  readonly #client: ClientConnection;
  readonly #ordered: Ordered<DoozerResponse>;
  readonly #place: Place<DoozerResponse>;
  readonly #tag: number | null;

  constructor(client: ClientConnection, ordered: Ordered<DoozerResponse>, request: DoozerRequest) {
    this.#client = client;
    this.#ordered = ordered;
    this.#place = ordered.take(null);
    this.#tag = request.tag;
  }

  ready(view: View): void {
    this.#fill(() => revIs(this.#tag, view.revision));
  }

  failed(error: ClusterError): void {
    const local = noQuorum.includes(error.code) && !this.#client.closed;
    this.#fill(() =>
      local ? revIs(this.#tag, this.#client.node.view().revision) : failed(this.#tag, error),
    );
  }

  threw(error: unknown): void {
    this.#client.errors.report('doozer', error, 'REV');
    if (this.#place.answer !== null) return;
    this.#ordered.fill(this.#place, failed(this.#tag, internalError('none')));
  }

  #fill(response: () => DoozerResponse): void {
    try {
      this.#ordered.fill(this.#place, response());
    } catch (error) {
      this.threw(error);
    }
  }
}
