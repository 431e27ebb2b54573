import {
  ClientHistory,
  type ClientRequest,
  type ClientResponse,
  errorToClientResponse,
} from '../../../sim/index.ts';
import { nowMs } from '../wait.ts';

/**
 * Records the clients' requests and responses. All clients run in one process, so the records are
 * totally ordered.
 */
export class Recorder extends ClientHistory {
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
    request: ClientRequest,
    execute: (request: ClientRequest) => Promise<ClientResponse>,
  ): Promise<ClientResponse> {
    const operation = this.recordRequest(client, request);
    const response = await execute(request).catch(errorToClientResponse);
    this.recordResponse(operation, response);
    if (isQuorumSuccess(request, response)) this.lastSuccessMs = nowMs();
    return response;
  }
}

/** Returns true if the operation succeeded and needed a quorum. */
export const isQuorumSuccess = (request: ClientRequest, response: ClientResponse | null): boolean =>
  response !== null &&
  response.kind !== 'refused' &&
  response.kind !== 'unknown' &&
  request.kind !== 'rev' &&
  !('at' in request && request.at !== null);
