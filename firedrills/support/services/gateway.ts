import type { ChildProcess } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts, type Scratch } from '../processes.ts';
import { until } from '../wait.ts';
import { startLogged, stopProcess } from './program.ts';

const readyWithinMs = 20_000;

/** The response of a gateway's `/services` route. */
type ServicesResponse = {
  readonly ageMs: number | null;
  readonly services: Readonly<Record<string, readonly Instance[]>>;
};
type Instance = { readonly instance: { readonly address: string } | null; readonly gone: boolean };

/** A `doozer gateway` that can be killed and restarted with the same ports and table file. */
export class DrillGateway {
  readonly http: string;
  readonly dnsPort: number;
  readonly admin: string;
  readonly #tableFile: string;
  readonly #scratch: Scratch;
  readonly #uri: string;
  #process: ChildProcess | null = null;

  private constructor(scratch: Scratch, uri: string, ports: readonly number[]) {
    const [http = 0, dns = 0, admin = 0] = ports;
    this.#scratch = scratch;
    this.#uri = uri;
    this.http = `127.0.0.1:${http}`;
    this.dnsPort = dns;
    this.admin = `127.0.0.1:${admin}`;
    this.#tableFile = join(scratch.folder, `gateway-${dns}.table`);
  }

  /** Starts a gateway and waits until it has written its table file. */
  static async open(scratch: Scratch, uri: string): Promise<DrillGateway> {
    const gateway = new DrillGateway(scratch, uri, await freePorts(3));
    await gateway.start();
    const written = () => (existsSync(gateway.#tableFile) ? true : null);
    await until(`${gateway.#tableFile} to be written`, readyWithinMs, written);
    return gateway;
  }

  /** Starts the process, waits until it has a table, and returns the elapsed time. */
  async start(): Promise<number> {
    const name = `gateway-${this.dnsPort}`;
    const argv = [
      'gateway',
      ...['-l', this.http],
      ...['-dns', `127.0.0.1:${this.dnsPort}`],
      ...['--dns-udp-size', '8192'],
      ...['-admin', this.admin],
      ...['-table', this.#tableFile],
    ];
    this.#process = startLogged(this.#scratch, this.#uri, argv, name);
    const { tookMs } = await until(`${name} to be ready`, readyWithinMs, async () =>
      (await this.#fetchAdmin('/readyz')).ok ? true : null,
    );
    return tookMs;
  }

  kill(): Promise<void> {
    return stopProcess(this.#process, 'SIGKILL');
  }

  /** Stops the gateway cleanly, so that it saves its latest table. */
  stop(): Promise<void> {
    return stopProcess(this.#process, 'SIGTERM');
  }

  /** Waits until the gateway lists exactly these instances of `service`. */
  async waitForInstances(
    service: string,
    addresses: readonly string[],
    withinMs: number,
  ): Promise<void> {
    const expected = [...addresses].sort().join(' ');
    await until(`a gateway to list ${expected} for "${service}"`, withinMs, async () => {
      const { services } = await this.getServices();
      const live = (services[service] ?? []).filter(({ gone }) => !gone);
      const known = live.map(({ instance }) => instance?.address ?? '');
      if (known.sort().join(' ') === expected) return true;
      throw new Error(known.join(' ') || 'none');
    });
  }

  async getServices(): Promise<ServicesResponse> {
    const response = await this.#fetchAdmin('/services');
    return (await response.json()) as ServicesResponse;
  }

  #fetchAdmin(path: string): Promise<Response> {
    return fetch(`http://${this.admin}${path}`, { signal: AbortSignal.timeout(2000) });
  }
}
