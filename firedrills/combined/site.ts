// The deployment of the manual, and the procedures of the manual that faults and the operator share.
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { quoteForShell } from '../../src/base/index.ts';
import type { Scratch } from '../support/processes.ts';
import { until } from '../support/wait.ts';
import { Host, type Surroundings } from './host.ts';
import { type Lan, productionSubnet, stagingSubnet } from './lan.ts';
import { expand, groups } from './machines.ts';

/** The directories of the package under test, and of the other release in an upgrade. */
export type Packages = { readonly tested: string; readonly other: string };

/** Shorter than the defaults, so that they expire during a fault, and a quota that is quick to fill. */
const addedOptions = 'member-timeout: 25s\nrestore-wait: 20s\nquota: 16M\nweb: false\n';
const permissions = {
  app: '--write /app --write /ctl/keys/number --write /ctl/keys/short',
  web: '--write /service/web --write /run/web',
  payroll: '--write /service/payroll --write /run/payroll',
  shop: '--write /service/shop --write /run/shop',
  gateway: '--read /service --read /route',
};
type Account = keyof typeof permissions;

export const keepOption = '--keep disk/shop=s3://bucket/shop';
export const dataDirectory = 'disk/data';

const locate = (file: string): string =>
  quoteForShell(fileURLToPath(new URL(file, import.meta.url)));
export const runService = (name: string): string =>
  `doozer run --port 8080 ${name} -- node ${locate('service.ts')} ${name}`;

export class Site {
  readonly lan: Lan;
  readonly packages: Packages;
  readonly recordsFile: string;
  readonly hosts = new Map<string, Host>();
  /** Also those of machines that have been removed. */
  readonly logFiles = new Set<string>();
  /** No output may contain one of these. */
  readonly secrets = new Set<string>();
  readonly uris = new Map<Account, string>();
  /** The current prod.yaml, and the one from before the store last moved. */
  config = '';
  oldConfig: string | null = null;
  /** True if a machine of the shop has lost its data for good in this episode. */
  hasLostShop = false;
  /** True if the operator has moved the servers' data aside in this episode. */
  wasEmptied = false;
  store = 's3://bucket/prod-0';
  /** Changes a machine's units or variables whenever it is configured. */
  customise: (host: Host) => void = () => {};
  readonly #around: Surroundings;
  #operatorFile = '';
  #storeCount = 0;

  constructor(scratch: Scratch, lan: Lan, packages: Packages) {
    this.lan = lan;
    this.packages = packages;
    this.recordsFile = join(scratch.folder, 'records.jsonl');
    const home = join(scratch.folder, 'home');
    mkdirSync(home);
    const key = randomBytes(12).toString('hex');
    this.secrets.add(key);
    const env = {
      PATH: this.installCommands('tested'),
      DOOZER_CODE_CACHE: join(scratch.folder, 'code-cache'),
      DRILL_RECORDS: this.recordsFile,
      AWS_ENDPOINT_URL: 'http://store.test:9000',
      AWS_ACCESS_KEY_ID: 'drill',
      AWS_SECRET_ACCESS_KEY: key,
      AWS_EC2_METADATA_DISABLED: 'true',
      FAKETIME_TIMESTAMP_FILE: join(home, 'clock'),
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    };
    this.#around = { scratch, lan, home, env };
  }

  /** Returns a PATH with the commands of one package. */
  installCommands(which: keyof Packages): string {
    const bin = join(this.packages[which], '..', 'bin');
    mkdirSync(bin, { recursive: true });
    const commands = {
      node: [process.execPath],
      doozer: [process.execPath, join(this.packages[which], 'bin', 'doozer.js')],
      doozerd: [process.execPath, join(this.packages[which], 'bin', 'doozerd.js')],
    };
    for (const [name, words] of Object.entries(commands))
      writeFileSync(
        join(bin, name),
        `#!/bin/sh\nexec ${words.map(quoteForShell).join(' ')} "$@"\n`,
        { mode: 0o755 },
      );
    return `${bin}${delimiter}${process.env['PATH']}`;
  }

  host(name: string): Host {
    const host = this.hosts.get(name);
    if (host === undefined) throw new Error(`there is no machine "${name}"`);
    return host;
  }

  /** Returns the machines with these names, or in these groups. */
  select(...names: readonly string[]): Host[] {
    return expand(names).map((name) => this.host(name));
  }

  /** Prefers a machine that is on, because it may have taken the address of one that is off. */
  findByAddress(address: string): Host | undefined {
    const found = [...this.hosts.values()].filter((host) => host.address === address.split(':')[0]);
    return found.find(({ isOn }) => isOn) ?? found[0];
  }

  /** Answers DNS queries. Each network has its own records for the servers. */
  resolve(name: string, from: string): string[] {
    const isStaging = from.startsWith(`${stagingSubnet}.`);
    if (name === 'store.test')
      return [this.host('store').address.replace(/^.*\./, from.replace(/\d+$/, ''))];
    const pattern = { 'doozer.test': /^server\d/, 'gateway.test': /^gateway/ }[name];
    return [...this.hosts.values()]
      .filter((host) => pattern?.test(host.name) && host.isStaging === isStaging && !host.isLost)
      .filter((host) => isStaging || !host.name.endsWith('-copy'))
      .map(({ address }) => address);
  }

  leaseAddress(subnet = productionSubnet): string {
    return this.lan.leaseAddress(
      subnet,
      [...this.hosts.values()].map(({ address }) => address),
    );
  }

  async add(name: string, subnet = productionSubnet): Promise<Host> {
    const host = new Host(this.#around, name, this.leaseAddress(subnet));
    this.hosts.set(name, host);
    this.logFiles.add(host.logFile);
    await host.install();
    return host;
  }

  async remove(host: Host): Promise<void> {
    await host.halt();
    if (this.hosts.delete(host.name)) this.lan.releasePort(host.port);
  }

  /** Gives a machine the correct options for its role, without restarting it. */
  configure(host: Host): void {
    const role = host.name.replace(/\d?(-copy)?$/, '');
    const node = `doozerd --config prod.yaml --data-dir ${dataDirectory}`;
    const roles: Record<string, readonly [command: string, account?: Account]> = {
      server: [node],
      replica: [`${node} --replica`],
      gateway: [
        'doozer gateway --listen :80 --dns 0.0.0.0:8053 --table disk/table --implicit private',
        'gateway',
      ],
      web: [runService('web'), 'web'],
      payroll: [runService('payroll'), 'payroll'],
      shop: [
        `doozer run --one --port 8080 ${keepOption} shop -- node ${locate('service.ts')} shop disk/shop`,
        'shop',
      ],
      client: [`node ${locate('client.ts')} ${quoteForShell(this.packages.tested)}`, 'app'],
      store: [
        'env MINIO_ROOT_USER=drill MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY MINIO_UPDATE=off MINIO_BROWSER=off sh -c "mkdir -p disk/s3/bucket; exec minio server disk/s3"',
      ],
    };
    const [command, account] = roles[role] ?? [];
    host.units.clear();
    if (command !== undefined) host.units.set(role, command);
    host.env = account === undefined ? {} : { DOOZER_URI: this.uris.get(account) ?? '' };
    host.write('prod.yaml', this.config);
    host.write('prod.env', this.#operatorFile);
    this.customise(host);
  }

  /** Puts a new, empty machine with another address in the place of one that is off. */
  async replace(host: Host): Promise<void> {
    await host.install();
    host.address = this.leaseAddress();
    host.isLost = false;
    this.configure(host);
    await host.boot();
  }

  /** Runs commands in the operator's shell. */
  operate(script: string, options = {}): Promise<string> {
    return this.host('operator').run(`. ./prod.env; ${script}`, options);
  }

  /** Like `operate`, for commands that can be repeated until the cluster responds. */
  async insist(script: string, options = {}): Promise<string> {
    return (await until(script, 60_000, () => this.operate(script, options), 2000)).value;
  }

  async deploy(): Promise<void> {
    for (const name of [...groups.servers, ...groups.applications, 'replica', 'store', 'operator'])
      await this.add(name);
    for (const host of this.select('store', 'operator')) {
      this.configure(host);
      await host.boot();
    }
    const operator = this.host('operator');
    const init = `doozer init prod --seed doozer.test --seed-count 3 --backup ${this.store}`;
    await until('the store', 30_000, () => operator.run(`rm -f prod.*; ${init}`), 1000);
    const read = (file: string) => operator.run(`cat ${file}`, { isLogged: false });
    this.#setFiles(`${await read('prod.yaml')}${addedOptions}`, await read('prod.env'));
    for (const host of this.select('servers', 'replica')) await host.boot();
    await this.createAccounts();
    // The first machine of the shop has the data, and must start first.
    const first = this.host('shop1');
    first.units.clear();
    await first.boot();
    await first.run(
      `mkdir disk/shop; sqlite3 disk/shop/shop.db "CREATE TABLE orders (id); INSERT INTO orders VALUES ('first')"`,
    );
    this.configure(first);
    first.start();
    await this.insist('doozer services shop | grep passing');
    for (const host of this.select('applications')) await host.boot();
  }

  /** Creates the accounts, quotas, routes and document, and configures the applications with the new URIs. */
  async createAccounts(): Promise<void> {
    await this.insist('doozer status');
    for (const [account, rights] of Object.entries(permissions)) {
      const add = `doozer access add ${account} ${rights} --uri || doozer access renew ${account} --uri`;
      this.setUri(account as Account, await this.insist(add, { isLogged: false }));
    }
    await this.insist(`doozer quota /app --files 50000 --bytes 64MiB
      for name in web payroll shop; do doozer quota /service/$name --files 100; done
      for name in web shop; do doozer route $name.example $name; done
      doozer put /app/config.yaml 'edition: 0'`);
    for (const host of this.select('applications')) this.configure(host);
  }

  setUri(account: Account, output: string): void {
    this.uris.set(account, output.trim());
    this.secrets.add(/\bsk=([^&\s]+)/.exec(output)?.[1] ?? output);
  }

  /** Initialises a store with a new prefix and key, and puts it into every machine's files. */
  async prepareStore(): Promise<void> {
    const [store, key] = [
      `s3://bucket/prod-${++this.#storeCount}`,
      randomBytes(32).toString('base64'),
    ];
    const oldKey = this.readOption('backup-secret');
    const operatorFile = this.#operatorFile.replace(oldKey, key);
    const config = this.config.replace(this.store, store).replace(oldKey, key);
    this.store = store;
    this.#setFiles(config, operatorFile);
    await this.insist(`doozer backup init ${store}`);
  }

  /** Follows "Move to another store or key". */
  async moveStore(): Promise<void> {
    const [old, oldConfig] = [this.store, this.config];
    this.host('operator').write('old.key', this.readOption('backup-secret'));
    await this.prepareStore();
    for (const host of this.select('servers')) {
      await host.restart();
      await this.insist('doozer status');
    }
    await this.insist('doozer backup status');
    await this.host('operator').try(
      `doozer backup retire --backup-key old.key --cluster prod ${old}`,
    );
    this.oldConfig = oldConfig;
  }

  /** Moves the data directories of stopped nodes aside. */
  async emptyNodes(hosts: readonly Host[]): Promise<void> {
    this.wasEmptied = true;
    for (const host of hosts)
      await host.run(
        `rm -rf disk/old; [ ! -e ${dataDirectory} ] || mv ${dataDirectory} disk/old; sync -f disk`,
      );
  }

  readOption(name: string): string {
    return new RegExp(`^${name}: '?([^'\\s]+)`, 'm').exec(this.config)?.[1] ?? '';
  }

  #setFiles(config: string, operatorFile: string): void {
    [this.config, this.#operatorFile] = [config, operatorFile];
    for (const name of ['secret', 'read-only-secret', 'backup-secret'])
      this.secrets.add(this.readOption(name));
    // The second line of the authority's key, because the first is partly the same in all keys.
    this.secrets.add(/PRIVATE KEY-----\s+\S+\s+(\S+)/.exec(config)?.[1] ?? '');
    for (const host of this.hosts.values()) this.configure(host);
  }
}
