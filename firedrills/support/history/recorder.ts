import {
  type ClientRequest,
  type ClientResponse,
  errorToClientResponse,
  History,
} from '../../../src/sim/index.ts';
import { nowMs } from '../wait.ts';

/**
 * Records the clients' requests and responses. All clients run in one process, so the records are
 * totally ordered.
 */
export class Recorder extends History {
  /** The last time that an operation that needs a quorum succeeded. */
  lastSuccessMs = nowMs();

  constructor() {
    super(nowMs);
  }

  /**
   * Runs and records an operation. @throws any error that is not a cluster response, which
   * indicates a bug in the drill or library.
   */
  async record(
    client: string,
    asked: ClientRequest,
    execute: (asked: ClientRequest) => Promise<ClientResponse>,
  ): Promise<ClientResponse> {
    const operation = this.began(client, asked);
    const told = await execute(asked).catch(errorToClientResponse);
    this.ended(operation, told);
    if (isQuorumSuccess(asked, told)) this.lastSuccessMs = nowMs();
    return told;
  }
}

/** Returns true if the operation succeeded and needed a quorum. */
export const isQuorumSuccess = (asked: ClientRequest, told: ClientResponse | null): boolean =>
  told !== null &&
  told.kind !== 'refused' &&
  told.kind !== 'unknown' &&
  asked.kind !== 'rev' &&
  !('at' in asked && asked.at !== null);
