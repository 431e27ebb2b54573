import { readFileSync } from 'node:fs';
import { connect as connectTls } from 'node:tls';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { DoozerClient, verbs } from '../support/doozer-client.ts';

/** Many concurrent handshakes are slow on a busy machine. */
const openTimeoutMs = 30_000;

/** Sends requests from many TLS clients until stopped. */
export class TlsLoad {
  readonly failures: string[] = [];
  requests = 0;
  connections = 0;
  oldRequests = 0;
  readonly #uri: string;
  readonly #running: Promise<void>[] = [];
  #stopping = false;

  constructor(uri: string) {
    this.#uri = uri;
  }

  /**
   * Starts `steady` clients that stay connected, and `fresh` clients that reconnect for each
   * request.
   */
  async start(steady: number, fresh: number, oldAddress: string, caFile: string): Promise<void> {
    const clients = await Promise.all(Array.from({ length: steady }, () => this.#connect()));
    this.connections += steady;
    clients.forEach((client, i) => {
      this.#running.push(this.#runSteadyClient(client, `/load/steady${i}`));
    });
    for (let i = 0; i < fresh; i++)
      this.#running.push(this.#runReconnectingClient(`/load/fresh${i}`));
    const [host = '', port] = oldAddress.split(':');
    const socket = connectTls({ host, port: Number(port), ca: readFileSync(caFile) });
    await new Promise((resolve, reject) => {
      socket.once('secureConnect', resolve);
      socket.once('error', reject);
    });
    this.#running.push(this.#runLegacyClient(new DoozerClient(socket)));
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#running);
  }

  #connect(): Promise<Client> {
    return connect({ uri: this.#uri, openTimeoutMs });
  }

  async #repeat(clientName: string, send: () => Promise<void>): Promise<void> {
    while (!this.#stopping) {
      try {
        await send();
        this.requests++;
      } catch (error) {
        this.failures.push(
          `${clientName}: ${error instanceof Error ? error.message : String(error)}`,
        );
      }
    }
  }

  async #runSteadyClient(client: Client, path: string): Promise<void> {
    let n = 0;
    await this.#repeat(path, async () => {
      const body = String(++n);
      await client.set(path, body);
      this.requests++;
      const file = await client.get(path);
      if (Buffer.from(file?.body ?? []).toString() !== body)
        throw new Error('the value read differs from the value written');
    });
    await client.close();
  }

  #runReconnectingClient(path: string): Promise<void> {
    return this.#repeat(path, async () => {
      const client = await this.#connect();
      this.connections++;
      try {
        await client.set(path, 'x');
      } finally {
        await client.close();
      }
    });
  }

  async #runLegacyClient(client: DoozerClient): Promise<void> {
    await this.#repeat('legacy client', async () => {
      const request = { verb: verbs.set, path: '/load/old', value: Buffer.from('x'), rev: -1 };
      const { errCode, errDetail } = await client.request(request);
      if (errCode !== null) throw new Error(`error ${errCode} ${errDetail}`);
      this.oldRequests++;
    });
    client.close();
  }
}
