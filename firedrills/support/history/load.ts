import {
  type ClientEvent,
  type ClientRequest,
  type ClientResponse,
  errorToClientResponse,
  performRequest,
  toObservedEvent,
  type WatchRecord,
} from '../../../sim/index.ts';
import { createPrng, type Prng } from '../../../src/base/index.ts';
import {
  type Client,
  ClusterError,
  connect,
  oldestRevision,
} from '../../../src/client/connect/index.ts';
import { pause } from '../wait.ts';
import { FailoverLegacyClient } from './failover-legacy-client.ts';
import type { Recorder } from './recorder.ts';

const hotFiles = 4;
/**
 * A client overwrites its own files after creating this many, which keeps the tree small in long
 * drills.
 */
const freshFiles = 2000;
/** One body in this many is large. */
const largeEvery = 40;
const largeBytes = 3000;

export type LoadPlan = {
  readonly seed: number;
  /** The initial addresses of the clients. A drill may add more. */
  readonly addresses: readonly string[];
  /** The revision when the load started. Watches start after it. */
  readonly baseline: number;
  /** The number of library clients. A third as many legacy clients run in addition. */
  readonly clients: number;
  /** The maximum delay between two operations of a client. */
  readonly thinkMsMax: number;
};

/** A library client or a legacy client. */
type LoadClient = {
  readonly name: string;
  readonly ask: (asked: ClientRequest) => Promise<ClientResponse>;
};

/** Clients that run a mix of operations until stopped, and watches that must see every change. */
export class CheckedLoad {
  readonly #recorder: Recorder;
  readonly #plan: LoadPlan;
  readonly #clients: Client[] = [];
  readonly #legacyClients: FailoverLegacyClient[] = [];
  readonly #running: Promise<void>[] = [];
  readonly #watching: Promise<void>[] = [];
  readonly #cancelWatches = new AbortController();
  #stopped = false;
  /**
   * The first unexpected error of a client. It indicates a bug, not a response from the cluster.
   */
  #failure: { readonly error: unknown } | null = null;

  constructor(recorder: Recorder, plan: LoadPlan) {
    this.#recorder = recorder;
    this.#plan = plan;
  }

  async start(): Promise<void> {
    const { clients, seed } = this.#plan;
    for (let i = 0; i < clients; i++) {
      // Some clients time out early. The outcomes reported to them must be correct too.
      const hasShortTimeout = i % 3 === 2;
      const client = await this.#connect(i, hasShortTimeout ? 1000 : 5500);
      const name = `lib-${hasShortTimeout ? 'hasty-' : ''}${i}`;
      const history = this.#recorder;
      const { signal } = new AbortController();
      const asking = { workload: name, client, history, leases: new Map(), signal };
      const loadClient = { name, ask: (asked: ClientRequest) => performRequest(asking, asked) };
      this.#run(this.#running, this.#runClient(loadClient, createPrng(seed * 1000 + i), i));
    }
    for (let i = 0; i < Math.ceil(clients / 3); i++) {
      const old = new FailoverLegacyClient(this.#plan.addresses, i);
      this.#legacyClients.push(old);
      const loadClient = { name: `old-${i}`, ask: old.ask };
      this.#run(
        this.#running,
        this.#runClient(loadClient, createPrng(seed * 1000 + 500 + i), clients + i),
      );
    }
    const globs = ['/**', '/drill/**', '/drill/hot/*'];
    for (const [i, glob] of globs.entries()) {
      const client = await this.#connect(i, 5500);
      this.#run(this.#watching, this.#watch(`watch-${i}`, client, glob));
    }
    this.#run(this.#watching, this.#follow('follow-0', await this.#connect(0, 5500)));
    const old = new FailoverLegacyClient(this.#plan.addresses, 1);
    this.#legacyClients.push(old);
    this.#run(this.#watching, this.#followLegacy('old-follow', old));
  }

  /** Stops issuing operations and waits for those in flight. Watches keep running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    if (this.#failure !== null) throw this.#failure.error;
  }

  async close(): Promise<void> {
    this.#stopped = true;
    this.#cancelWatches.abort();
    for (const old of this.#legacyClients) old.close();
    await Promise.all(this.#watching);
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #run(tasks: Promise<void>[], task: Promise<void>): void {
    tasks.push(
      task.catch((error: unknown) => {
        this.#failure ??= { error };
      }),
    );
  }

  async #connect(i: number, requestTimeoutMs: number): Promise<Client> {
    const { addresses } = this.#plan;
    const rotated = addresses.map((_, k) => addresses[(k + i) % addresses.length] ?? '');
    const client = await connect({ addresses: rotated, requestTimeoutMs, client: 'drill' });
    this.#clients.push(client);
    return client;
  }

  /** A third of the clients only write their own files. The others contend for a few hot files. */
  async #runClient({ name, ask }: LoadClient, random: Prng, i: number): Promise<void> {
    const knownRevisions = new Map<string, number>();
    for (let n = 0; !this.#stopped; n++) {
      const padding = n % largeEvery === 1 ? `.${'x'.repeat(largeBytes)}` : '';
      const body = `${name}.${n}${padding}`;
      const fresh = {
        kind: 'set',
        path: `/drill/fresh/${name}/n${n % freshFiles}`,
        body,
        guard: n < freshFiles && n % 2 === 0 ? 0 : -1,
      } as const;
      const asked = i % 3 === 0 ? fresh : this.#pickHotOperation(random, knownRevisions, body);
      const response = await this.#recorder.record(name, asked, ask);
      if ('path' in asked) {
        if (response.kind === 'wrote') knownRevisions.set(asked.path, response.revision ?? 0);
        if (response.kind === 'value') knownRevisions.set(asked.path, response.file?.revision ?? 0);
      }
      await pause(random.below(this.#plan.thinkMsMax));
    }
  }

  #pickHotOperation(
    random: Prng,
    knownRevisions: ReadonlyMap<string, number>,
    body: string,
  ): ClientRequest {
    const { baseline } = this.#plan;
    const path = `/drill/hot/f${random.below(hotFiles)}`;
    const known = knownRevisions.get(path) ?? 0;
    const choice = random.below(100);
    if (choice < 40) return { kind: 'get', path, at: null };
    if (choice < 50) {
      const at = Math.max(baseline, ...knownRevisions.values()) - random.below(3);
      return { kind: 'get', path, at: Math.max(baseline, at) };
    }
    if (choice < 58) return { kind: 'rev' };
    if (choice < 92) return { kind: 'set', path, body, guard: choice < 82 ? known : -1 };
    return { kind: 'delete', path, guard: choice < 98 ? known : -1 };
  }

  async #watch(name: string, client: Client, glob: string): Promise<void> {
    await this.#watchWithRestart(name, glob, async (watch, from) => {
      const options = { from, signal: this.#cancelWatches.signal };
      for await (const event of client.watch(glob, options))
        this.#recordEvent(watch, toObservedEvent(event));
    });
  }

  /** Follows the whole history as legacy clients do, with one wait per revision. */
  async #follow(name: string, client: Client): Promise<void> {
    await this.#watchWithRestart(name, '/**', async (watch, from) => {
      for (let next = from; !this.#cancelWatches.signal.aborted;) {
        const event = await client.wait('/**', next, { signal: this.#cancelWatches.signal });
        this.#recordEvent(watch, toObservedEvent(event));
        next = event.revision + 1;
      }
    });
  }

  async #followLegacy(name: string, old: FailoverLegacyClient): Promise<void> {
    const watch = this.#recorder.recordWatch(name, '/**', this.#plan.baseline + 1);
    for (let next = this.#plan.baseline + 1; !this.#cancelWatches.signal.aborted;) {
      const response = await old
        .ask({ kind: 'wait', glob: '/**', from: next })
        .catch(errorToClientResponse);
      if (response.kind === 'event') {
        this.#recordEvent(watch, response.event);
        next = response.event.revision + 1;
      } else if (response.kind === 'refused' && response.code === 'ERR_COMPACTED') {
        this.#recorder.recordWatchItem(watch, { kind: 'compacted', oldest: null });
        return;
      } else await pause(20);
    }
  }

  #recordEvent(watch: WatchRecord, event: ClientEvent): void {
    this.#recorder.recordWatchItem(watch, { kind: 'event', event, ceiling: event.revision });
  }

  /** Runs a watch until it is cancelled, and restarts it if its history was compacted. */
  async #watchWithRestart(
    name: string,
    glob: string,
    run: (watch: WatchRecord, from: number) => Promise<void>,
  ): Promise<void> {
    for (let from: number | null = this.#plan.baseline + 1; from !== null;) {
      const watch = this.#recorder.recordWatch(name, glob, from);
      try {
        await run(watch, from);
        return;
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (error.code === 'ERR_CANCELLED') return;
        if (error.code !== 'ERR_COMPACTED') throw error;
        from = oldestRevision(error);
        this.#recorder.recordWatchItem(watch, { kind: 'compacted', oldest: from });
      }
    }
  }
}
