import {
  type ClientRequest,
  type ClientResponse,
  isSingleLegacyRequest,
  legacyToClientResponse,
  toLegacyRequest,
  toUnansweredResponse,
} from '../../../sim/index.ts';
import { ClusterError } from '../../../src/client/connect/index.ts';
import { doozerErrors } from '../../../src/protocol/legacy/index.ts';
import { DoozerClient } from '../doozer-client.ts';
import { pause } from '../wait.ts';

/** Longer than a node takes to reject a request. */
const timeoutMs = 6000;
const waitTimeoutMs = 3000;

/** A legacy client that moves to the next address when it loses its connection. */
export class FailoverLegacyClient {
  readonly #addresses: readonly string[];
  #at: number;
  #client: DoozerClient | null = null;

  constructor(addresses: readonly string[], at: number) {
    this.#addresses = addresses;
    this.#at = at;
  }

  close(): void {
    this.#client?.close();
  }

  /** @throws ERR_UNREACHABLE if nothing was sent. */
  readonly ask = async (request: ClientRequest): Promise<ClientResponse> => {
    if (!isSingleLegacyRequest(request))
      throw new TypeError(`the legacy protocol does not support ${request.kind}`);
    const client = await this.#connected();
    const withinMs = request.kind === 'wait' ? waitTimeoutMs : timeoutMs;
    const response = await client.request(toLegacyRequest(request), withinMs).catch(() => null);
    const clientResponse =
      response === null ? toUnansweredResponse(request) : legacyToClientResponse(request, response);
    const hasAnswer = response !== null && response.errCode !== doozerErrors.OTHER;
    if (hasAnswer) return clientResponse;
    // This node cannot serve the request, so use another one next time.
    client.close();
    if (this.#client === client) this.#client = null;
    this.#at++;
    return clientResponse;
  };

  async #connected(): Promise<DoozerClient> {
    if (this.#client !== null) return this.#client;
    const address = this.#addresses[this.#at % this.#addresses.length] ?? '';
    try {
      this.#client = await DoozerClient.connect(address);
      return this.#client;
    } catch (error) {
      this.#at++;
      await pause(20);
      throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}`, { cause: error });
    }
  }
}
