// Runs one node, connects to it, and measures its event loop.
import { dirname, join } from 'node:path';
import { isListening, pause, poll } from '../../lib/rig.mjs';
import { buildDataTemplate } from '../cases/large.mjs';
import { readThreadSeconds } from '../kernel.mjs';
import { loadModule } from '../load-module.mjs';
import { freeAddress, startNode } from '../nodes.mjs';
import { createScratchDirectory, remove, runForOutput } from '../processes.mjs';
import { waitForEtcdApi } from '../systems/doozer.mjs';
import { getLaunchOptions } from '../systems/start.mjs';

const inside = new URL('../programs/inside.mjs', import.meta.url).href;
/** inside.mjs reports in bins of 100 ms. */
const settleMs = 250;
const patienceMs = 120_000;

export const range = (count, make) => Array.from({ length: count }, (_, i) => make(i));

/** Calls `run(0)` to `run(count - 1)`, at most `width` at a time. */
export async function inParallel(count, width, run) {
  let next = 0;
  await Promise.all(
    range(width, async () => {
      while (next < count) await run(next++);
    }),
  );
}

export class Probe {
  address = '';
  /** The address of the etcd API, if the scenario sets `etcd`. */
  etcdAddress = null;
  /** A library client, with the operator's secret if the scenario sets one. */
  client = null;
  #stage;
  #scenario;
  #figures;
  #folder = null;
  #data = '';
  #node = null;
  #connections = [];

  constructor(stage, scenario, figures) {
    this.#stage = stage;
    this.#scenario = scenario;
    this.#figures = figures;
  }

  async start() {
    const { files } = this.#scenario;
    if (files === undefined) {
      this.#folder = createScratchDirectory();
      this.address = await freeAddress();
      this.#data = join(this.#folder, 'data');
    } else {
      const made = await buildDataTemplate(this.#stage, { files, tail: 0 });
      this.#folder = made.scratch;
      this.address = made.address;
      this.#data = made.copy('data');
    }
    if (this.#scenario.etcd) this.etcdAddress = await freeAddress();
    await this.#launch();
  }

  async #launch() {
    const { doozerd, nodeArgs, env } = getLaunchOptions(this.#stage.contender);
    const { address, etcdAddress } = this;
    this.#node = startNode({
      ...{ folder: this.#folder, address, data: this.#data, doozerd },
      args: etcdAddress === null ? [] : ['--etcd', etcdAddress],
      nodeArgs: [...nodeArgs, '--import', inside],
      env: { ...env, BENCH_CHECKOUT: this.#stage.contender.stand.checkout, ...this.#scenario.env },
    });
    await poll('the node to listen', () => isListening(address), { timeoutMs: patienceMs });
    this.client = await this.connect(this.#scenario.env?.DOOZER_RWSECRET);
    await this.client.get('/ctl/name');
    if (etcdAddress !== null) await waitForEtcdApi(etcdAddress);
  }

  async connect(secret) {
    const { connect } = await loadModule('client/connect');
    const timeouts = { openTimeoutMs: patienceMs, requestTimeoutMs: patienceMs };
    const client = await connect({ addresses: [this.address], secret, ...timeouts });
    this.#connections.push(client);
    return client;
  }

  /** Adds a named client that has `flag` (`-read` or `-write`) for each of `patterns`, and connects as that. */
  async connectAs(name, flag, patterns) {
    // A directory made for the benchmark starts at an older behaviour version.
    await this.client.admin.finishUpgrade();
    const doozer = join(dirname(this.#stage.contender.stand.doozerd), 'doozer.js');
    const words = [doozer, 'access', 'add', name, ...patterns.flatMap((each) => [flag, each])];
    const env = {
      DOOZER_URI: `doozer:?ca=${this.address}&sk=${this.#scenario.env.DOOZER_RWSECRET}`,
    };
    return this.connect((await runForOutput(process.execPath, words, { env })).trim());
  }

  /**
   * Opens a connection without the library's pacing. `ask(requests)` sends them in messages of `batch` and resolves
   * with the first reply to each; `events` counts the events of its watches.
   */
  async connectRaw() {
    const { openRaw, decodeReplies } = await import('../programs/raw-native.mjs');
    const waiting = new Map();
    let tags = 0;
    const receive = (bytes) => {
      for (const reply of decodeReplies(bytes)) {
        if (reply.kind === 'events') raw.events += reply.events.length;
        waiting.get(reply.tag)?.resolve(reply);
        waiting.delete(reply.tag);
      }
    };
    const end = (reason) => {
      for (const { reject } of waiting.values()) reject(new Error(reason));
    };
    const { send, close } = await openRaw(this.address, receive, end);
    const ask = (requests, batch = 4096) => {
      const tagged = requests.map((request) => ({ ...defaults, ...request, tag: ++tags }));
      for (let i = 0; i < tagged.length; i += batch) send(tagged.slice(i, i + batch));
      return Promise.all(
        tagged.map(
          ({ tag }) => new Promise((resolve, reject) => waiting.set(tag, { resolve, reject })),
        ),
      );
    };
    /** Like `ask`, but throws if a request is rejected. */
    const run = async (requests, batch) => {
      const replies = await ask(requests, batch);
      const refusal = replies.find(({ code }) => code !== undefined);
      if (refusal !== undefined) throw new Error(`${refusal.code}: ${refusal.detail}`);
      return replies;
    };
    const raw = { ask, run, close, events: 0 };
    this.#connections.push(raw);
    return raw;
  }

  /** Records as `key` the longest CPU time of the node's main thread in one iteration while `action` runs. */
  async stall(key, action) {
    await pause(settleMs);
    await this.#node.ask();
    const result = await action();
    await pause(settleMs);
    const bins = await this.#node.ask();
    this.record(key, Math.max(...bins.map(([, , computedMs]) => computedMs)));
    return result;
  }

  /** Returns the CPU time of the node's main thread for one call of `action`, in microseconds. */
  async costUs(count, action) {
    const before = readThreadSeconds(this.#node.pid).main;
    for (let i = 0; i < count; i++) await action(i);
    return ((readThreadSeconds(this.#node.pid).main - before) / count) * 1e6;
  }

  record(key, value) {
    this.#figures[key] = value;
  }

  async close() {
    await this.#node?.kill();
    await Promise.allSettled(this.#connections.map((connection) => connection.close()));
    if (this.#folder !== null) remove(this.#folder);
  }
}

const defaults = {
  ...{ session: 0, seq: 0, ackedBelow: 0, lease: 0, rev: -1, least: null },
  ...{ body: new Uint8Array(0), compares: [], ifFalse: [], previous: false },
};

/** A transaction for `connectRaw` that sets or deletes each of `paths`. */
export const transaction = (kind, paths, more = {}) => ({
  kind: 'transact',
  ifTrue: paths.map((path) => ({ ...defaults, kind, path, ...more })),
});
