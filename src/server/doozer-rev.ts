import { type ClusterError, type ErrorCode, internalError } from '../base/index.ts';
import type { ViewWaiter } from '../node/index.ts';
import type { DoozerRequest, DoozerResponse } from '../protocol/doozer/index.ts';
import type { View } from '../tree/index.ts';
import type { ClientConnection } from './client-connection.ts';
import { failed, revIs } from './doozer-answers.ts';
import type { Ordered, Place } from './ordered.ts';

/** Without a quorum REV still answers; these say that there is none. */
const noQuorum: readonly ErrorCode[] = ['ERR_NO_LEADER', 'ERR_NOT_LEADER', 'ERR_TIMEOUT'];

/**
 * A REV behind its read barrier. When the node's time bound passes without a quorum it answers with
 * the revision this node has: doozer's clients begin every read with REV and know no other way out.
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
