import { toQueuePath } from '../../../../src/core/paths/index.ts';
import { collectWarnings } from '../../warnings.ts';
import { outcomeOf, World } from '../../world.ts';

export const dayMs = 86_400_000;
export const hang = () => new Promise(() => {});

/** The queue /q in a fake cluster whose node stamps its writes. */
export class Scene {
  readonly world = new World();
  readonly warnings = collectWarnings();
  /** The data of each attempt, in the order of their starts. */
  readonly runs = [];
  nodeAheadMs = 0;
  #seed = 0;
  readonly client = this.connect().client;
  readonly queue = this.client.queue('/q');

  constructor() {
    this.world.cluster.entryEnds = [];
    Object.defineProperty(this.world.cluster, 'authorship', {
      get: () => ({
        by: { name: '', address: 'here' },
        wallSeconds: Math.floor(this.world.calendar(this.nodeAheadMs).nowMs() / 1000),
      }),
    });
  }

  /** While `machine.isCut`, the client's messages are lost. */
  connect(aheadMs = 0) {
    const { world } = this;
    const machine = { aheadMs, isCut: false };
    const connect = async (...args) => {
      const socket = await world.dial.connect(...args);
      return {
        ...socket,
        send: (bytes) => machine.isCut || socket.send(bytes),
        onMessage: (handle) => socket.onMessage((bytes) => machine.isCut || handle(bytes)),
      };
    };
    const calendar = { nowMs: () => world.calendar(machine.aheadMs).nowMs() };
    return {
      client: world.client({}, ++this.#seed, {
        calendar,
        dial: { connect },
        processName: `p${this.#seed}`,
      }),
      machine,
    };
  }

  work(task = () => {}, { aheadMs = 0, ...options } = {}) {
    const { client, machine } = this.connect(aheadMs);
    const name = `p${this.#seed}`;
    const worker = { client, machine, kill: () => this.#kill(machine, name) };
    const record = (job) => this.runs.push(job.data) && task(job, worker);
    return Object.assign(worker, { result: outcomeOf(client.queue('/q').work(record, options)) });
  }

  /** The fake cluster ends no lease by itself. */
  #kill(machine, name) {
    machine.isCut = true;
    const own = this.files('workers').filter(({ text }) => text.includes(`"${name}"`));
    const ids = own.map((file) => file.name.split('/')[0]);
    const candidates = this.files('dispatcher').filter(({ text }) => ids.includes(text));
    for (const { path } of [...candidates, ...own]) this.world.cluster.delete(path);
  }

  files(part) {
    const prefix = `${toQueuePath('/q', part)}/`;
    return [...this.world.cluster.state.files.entries(prefix)]
      .filter(([path]) => path.startsWith(prefix))
      .map(([path, { body }]) => ({
        path,
        name: path.slice(prefix.length),
        text: new TextDecoder().decode(body),
      }));
  }

  get failed() {
    return this.files('failed').map(({ text }) => JSON.parse(text));
  }

  /** The files that must be gone when all jobs have ended. */
  get leftovers() {
    return ['ready', 'delayed', 'held', 'ids', 'claims']
      .flatMap((part) => this.files(part))
      .map(({ path }) => path);
  }

  addAll(items, toOptions = () => ({})) {
    return Promise.all(items.map((item) => this.queue.add(item, toOptions(item))));
  }

  /** Lets the work finish that needs no time. */
  async settle() {
    for (let before = -1; before !== this.world.cluster.revision;) {
      before = this.world.cluster.revision;
      for (let i = 0; i < 4; i++) await this.world.clock.advance(0);
    }
  }

  async advance(ms, stepMs = 250) {
    await this.settle();
    for (let left = ms; left > 0; left -= stepMs)
      await this.world.clock.advance(Math.min(left, stepMs));
    await this.settle();
  }
}
