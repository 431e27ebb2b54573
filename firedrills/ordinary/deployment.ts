// The deployment of `combined` with a distant store, a second gateway and a small shop's load.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { quoteForShell } from '../../src/base/index.ts';
import type { Host } from '../combined/host.ts';
import { sharedMs } from '../combined/records.ts';
import type { Site } from '../combined/site.ts';
import { Authority } from '../support/authority.ts';
import type { Scratch } from '../support/processes.ts';
import { pause, poll } from '../support/wait.ts';
import { listAdvice, type Status } from './status.ts';
import { Visitors } from './visitors.ts';

const locate = (file: string): string =>
  quoteForShell(fileURLToPath(new URL(file, import.meta.url)));
export const runUnregistered = (name: string, version: string, port: number): string =>
  `node ${locate('web.ts')} ${name} ${version} ${port}`;
export const runWeb = (name: string, version: string, port: number, options = ''): string =>
  `doozer run --port ${port} ${options} ${name} -- ${runUnregistered(name, version, port)}`;
export const toAddress = ({ address }: Host): string => `${address}:8046`;

export class Deployment {
  readonly site: Site;
  /** A directory that every machine can use. */
  readonly sharedDirectory: string;
  /** Also those that have been removed. */
  readonly machines: Host[] = [];
  /** The machines that still have the previous release. */
  readonly outdated = new Set<Host>();
  /** The advice of every status that has been read. */
  readonly advice: string[] = [];
  /** When the status was last read, or infinity while it is being read. */
  statusReadMs = 0;
  /** The machine that the operator is restarting, removing or freezing. */
  servicedNode: Host | null = null;
  /** Called before a machine's release changes, while its programs are stopped. */
  onUpgrade: () => void = () => {};
  readonly #authority: Authority;
  #visitors: Visitors | null = null;

  constructor(scratch: Scratch, site: Site) {
    this.site = site;
    this.sharedDirectory = scratch.folder;
    this.#authority = new Authority(scratch.folder, 'public-ca');
  }

  get visitors(): Visitors {
    if (this.#visitors === null) throw new Error('the deployment has not started');
    return this.#visitors;
  }

  async start(isOutdated: boolean): Promise<void> {
    const { site } = this;
    this.issueCertificate();
    const previousPath = site.installCommands('other');
    site.customise = (host) => {
      this.#customise(host);
      if (!isOutdated || /^(client|store)/.test(host.name)) return;
      host.env['PATH'] = previousPath;
      this.outdated.add(host);
    };
    await site.deploy();
    this.machines.push(...site.hosts.values());
    await this.addMachine('gateway2');
    site.customise = (host) => this.#customise(host);
    const gateways = this.list('gateway').map(({ address }) => address);
    this.#visitors = new Visitors(gateways, this.#authority.file);
    await site.insist('[ $(doozer services web | grep -c passing) -ge 2 ]');
    await this.waitForGateways();
    const { visitors } = this;
    visitors.call({
      name: 'GET',
      host: 'web.example',
      services: ['web'],
      everyMs: 400,
      isTls: true,
    });
    const order = { name: 'order', host: 'shop.example', method: 'POST' } as const;
    visitors.call({ ...order, services: ['shop'], everyMs: 1000 });
    await this.waitUntilHealthy();
  }

  /** Starts the slow POSTs and a WebSocket. */
  addLongRequests(): void {
    const post = { name: 'slow POST', host: 'web.example', method: 'POST' } as const;
    this.visitors.call({ ...post, services: ['web'], everyMs: 700 });
    this.visitors.chat('web.example');
  }

  list(role: string): Host[] {
    return [...this.site.hosts.values()].filter(({ name }) => name.startsWith(role));
  }

  async addMachine(name: string): Promise<Host> {
    const host = await this.site.add(name);
    this.machines.push(host);
    this.site.configure(host);
    await host.boot();
    return host;
  }

  /** Runs commands in the operator's shell. Only their standard error is logged. */
  async operate(script: string): Promise<string> {
    return (await this.site.operate(script, { isLogged: false })).trim();
  }

  /** Returns `null` if no node responds. */
  async readStatus(): Promise<Status | null> {
    const before = this.servicedNode;
    const script = '. ./prod.env; doozer status --json';
    this.statusReadMs = Number.POSITIVE_INFINITY;
    const { stdout } = await this.site.host('operator').try(script, { isLogged: false });
    this.statusReadMs = sharedMs();
    const parsed = (stdout.startsWith('{') ? JSON.parse(stdout) : {}) as Status;
    const status = parsed.members === undefined ? null : parsed;
    const serviced = [before, this.servicedNode].filter((host) => host !== null);
    this.advice.push(...listAdvice(status, serviced.map(toAddress)));
    return status;
  }

  async waitUntilHealthy(): Promise<Status> {
    let last: Status | null = null;
    const read = async () => {
      last = await this.readStatus();
      const isComplete = last?.members.length === this.list('server').length;
      return isComplete && last?.verdict === 'healthy' && last.replicas.length > 0 && last;
    };
    return await poll('a healthy status', read, { everyMs: 1000 }).catch((error: Error) => {
      throw new Error(`${error.message}: ${JSON.stringify(last?.problems)}`);
    });
  }

  async waitForGateways(): Promise<void> {
    const count = this.list('gateway').length;
    // The load balancer must first notice that a gateway was away.
    await pause(1000);
    await poll('the gateways', () => this.visitors.readyGateways.size === count);
  }

  /** Returns the servers, with the leader last. */
  async listServers(): Promise<Host[]> {
    const { members } = await this.waitUntilHealthy();
    const leader = members.find(({ part }) => part === 'leader')?.address;
    const rank = (host: Host): number => Number(toAddress(host) === leader);
    return this.list('server').toSorted((a, b) => rank(a) - rank(b));
  }

  async findShops(): Promise<{ holder: Host; standby: Host }> {
    const name = (await this.visitors.waitFor(/^shop /)).split(' ')[2];
    const standby = this.site.host(name === 'shop1' ? 'shop2' : 'shop1');
    return { holder: this.site.host(name ?? ''), standby };
  }

  /** Waits until the shop serves, and `doozer run shop` succeeds on both machines. */
  async waitForShop(): Promise<void> {
    await this.visitors.waitFor(/^shop /);
    for (const host of this.list('shop')) {
      const read = () => host.try('doozer run shop 2>&1', { isLogged: false });
      await poll(`the shop on ${host.name}`, async () => (await read()).status === 0, {
        everyMs: 500,
      });
    }
  }

  issueCertificate(): void {
    this.#authority.issue(this.#locateShared('cert.pem'), this.#locateShared('key.pem'));
  }

  #locateShared(file: string): string {
    return join(this.sharedDirectory, file);
  }

  #customise(host: Host): void {
    const { env, name, units } = host;
    host.hasOwnClock = false;
    const extend = (unit: string, edit: (command: string) => string): void => {
      const command = units.get(unit);
      if (command !== undefined) units.set(unit, edit(command));
    };
    // Each node then renews its certificate every minute.
    env['DOOZERD_TLS_LIFETIME'] = '3m';
    if (name === 'store') units.set('slow-store', `node ${locate('slow-store.ts')}`);
    extend('store', (command) => command.replace('minio server', '$& --address 127.0.0.1:9001'));
    const [cert, key] = ['cert.pem', 'key.pem'].map((file) =>
      quoteForShell(this.#locateShared(file)),
    );
    extend(
      'gateway',
      (command) => `${command} --admin 0.0.0.0:8047 --tls :443 --tlscert ${cert} --tlskey ${key}`,
    );
    extend('web', () => runWeb('web', 'v1', 8080, '--tag blue'));
    const form = name === 'client1' ? 'short' : 'number';
    const tested = quoteForShell(this.site.packages.tested);
    extend('client', () => `node ${locate('client.ts')} ${tested} ${form}`);
  }
}
