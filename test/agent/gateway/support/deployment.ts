// A model of the machines, registrars and cluster around one real gateway table, in steps of a second.
import { handleOutages } from '../../../../src/agent/gateway/outage.ts';
import { GatewayTable } from '../../../../src/agent/gateway/table.ts';
import { formatTable, parseTable } from '../../../../src/agent/gateway/table-format.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { createWalkedFile } from './tables.ts';

const leaseSeconds = 10;

/** A program under a supervisor, and its machine. */
export class Program {
  version = '';
  isUp = true;
  isPaused = false;
  isHealthy = true;
  hasRegistrarLink = true;
  hasGatewayLink = true;
  readonly service;
  readonly id;
  machine;
  address;
  readonly extra;

  constructor(service, id, ip, extra = {}) {
    Object.assign(this, { service, id, machine: id, address: `10.0.0.${ip}:80`, extra });
  }

  get path() {
    return `/service/${this.service}/${this.id}`;
  }
}

export class Deployment {
  readonly clock = new FakeClock();
  readonly lines = [];
  /** The first program that is up at an address has its port. */
  programs = [
    new Program('web', 'a', 1),
    new Program('web', 'b', 2),
    new Program('api', 'c', 3),
    new Program('shop', 'one', 4, { single: true }),
  ];
  cluster = { name: 'prod', id: 'FIRST', epoch: '1' };
  files = new Map();
  /** Why the gateway cannot follow the cluster, by fault. The last one is reported. */
  outages = new Map();
  isClusterUp = true;
  /** The gateway has started with a wrong clock, and so has discarded its table as too old. */
  isClockAhead = false;
  table;
  /** The files whose expiry the gateway has received while they were passing. Only they may be held. */
  seenExpired = new Set();
  #seconds = 0;
  #stop = new AbortController();
  /** The events that the gateway has not received, or `null` if it needs a listing. */
  #backlog = null;

  constructor() {
    this.write('/route/shop.example', { '/': 'web' });
    this.startGateway(null);
  }

  get outage() {
    return [...this.outages.values()].at(-1) ?? null;
  }

  findListener(address) {
    return this.programs.find((one) => one.isUp && one.address === address) ?? null;
  }

  /** Returns the program that responds to the gateway at an address, or `null`. */
  reach(address) {
    const listener = this.findListener(address);
    return listener?.hasGatewayLink && !listener.isPaused ? listener : null;
  }

  saveTable() {
    const saved = this.table.toSavedTable(this.clock.now());
    return saved && parseTable(formatTable(saved));
  }

  startGateway(saved, clockErrorMs = 0) {
    this.stop();
    this.#stop = new AbortController();
    this.#backlog = null;
    this.lines.length = 0;
    const deps = { clock: this.clock, logger: lineLogger(this.lines), domain: 'doozer' };
    this.table = new GatewayTable(deps);
    if (saved !== null) this.table.loadSaved(saved, this.clock.now() + clockErrorMs);
    void handleOutages(
      {
        ...deps,
        table: this.table,
        adminAddress: '127.0.0.1:8047',
        getOutageReason: () => this.outage,
        probePort: async (address) => (this.reach(address) === null ? 'silent' : 'open'),
      },
      this.#stop.signal,
    );
  }

  stop() {
    this.#stop.abort();
  }

  replaceCluster(change, keeps) {
    this.cluster = { ...this.cluster, ...change };
    this.files = new Map([...this.files].filter(([path]) => keeps(path)));
    this.#backlog = null;
  }

  write(path, body) {
    const by = { name: '', address: '', time: this.#seconds * 1000 };
    const file = { ...createWalkedFile(path, body), by };
    const text = JSON.stringify(body);
    if (this.files.get(path)?.text !== text) this.#backlog?.push({ ...file, kind: 'set' });
    const isSame = this.files.get(path)?.text === text;
    this.files.set(path, {
      file: isSame ? this.files.get(path).file : file,
      text,
      leftSeconds: path.startsWith('/route/') ? Number.POSITIVE_INFINITY : leaseSeconds,
    });
  }

  async step() {
    this.#seconds++;
    if (this.isClusterUp) this.#runRegistrars();
    if (this.outage === null) this.#updateGateway();
    await this.clock.advance(1000);
  }

  #runRegistrars() {
    for (const program of this.programs) {
      // A program that starts again writes its file again.
      if (!program.isUp) program.version = `${this.#seconds}`;
      if (!program.isUp || program.isPaused || !program.hasRegistrarLink) continue;
      const { address, extra, isHealthy, machine, path, version } = program;
      const portTaken = this.findListener(address) !== program;
      const state = isHealthy && !portTaken ? 'passing' : 'failing';
      this.write(path, { address, machine, state, portTaken, version, ...extra });
    }
    for (const [path, stored] of this.files) {
      if (stored.leftSeconds-- > 0) continue;
      this.files.delete(path);
      this.#backlog?.push({
        ...stored.file,
        kind: 'delete',
        by: null,
        wasPassing: stored.text.includes('passing'),
      });
    }
  }

  #updateGateway() {
    const { table } = this;
    const list = (prefix) => ({
      kind: 'all',
      files: [...this.files].filter(([path]) => path.startsWith(prefix)).map(([, one]) => one.file),
    });
    if (this.#backlog === null) table.setCluster(this.cluster);
    for (const change of this.#backlog ?? []) {
      if (change.path.startsWith('/route/')) table.applyRoutes(change);
      else table.applyServices(change);
      if (change.kind === 'delete' && change.wasPassing) this.seenExpired.add(change.path);
    }
    if (this.#backlog === null) {
      table.applyServices(list('/service/'));
      table.applyRoutes(list('/route/'));
    }
    for (const path of this.files.keys()) this.seenExpired.delete(path);
    this.#backlog = [];
    table.markCurrentAt(this.clock.now());
  }
}
