import { type Prng, prng } from '../../../src/base/index.ts';
import {
  type Client,
  ClusterError,
  connect,
  oldestRevision,
} from '../../../src/client/connect/index.ts';
import {
  type Asked,
  ask,
  type Shown,
  shown,
  type Told,
  toldOf,
  type WatchRecord,
} from '../../../src/sim/index.ts';
import { pause } from '../wait.ts';
import { OldClient } from './old-client.ts';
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
type Asker = { readonly name: string; readonly ask: (asked: Asked) => Promise<Told> };

/** Clients that run a mix of operations until stopped, and watches that must see every change. */
export class CheckedLoad {
  readonly #recorder: Recorder;
  readonly #plan: LoadPlan;
  readonly #clients: Client[] = [];
  readonly #oldClients: OldClient[] = [];
  readonly #running: Promise<void>[] = [];
  readonly #watching: Promise<void>[] = [];
  readonly #noMore = new AbortController();
  #stopped = false;
  /**
   * The first unexpected error of a client. It indicates a bug, not a response from the cluster.
   */
  #broken: { readonly error: unknown } | null = null;

  constructor(recorder: Recorder, plan: LoadPlan) {
    this.#recorder = recorder;
    this.#plan = plan;
  }

  async start(): Promise<void> {
    const { clients, seed } = this.#plan;
    for (let i = 0; i < clients; i++) {
      // Some clients time out early. The outcomes reported to them must be correct too.
      const isHasty = i % 3 === 2;
      const client = await this.#connect(i, isHasty ? 1000 : 5500);
      const name = `lib-${isHasty ? 'hasty-' : ''}${i}`;
      const history = this.#recorder;
      const { signal } = new AbortController();
      const asking = { workload: name, client, history, leases: new Map(), signal };
      const asker = { name, ask: (asked: Asked) => ask(asking, asked) };
      this.#run(this.#running, this.#ask(asker, prng(seed * 1000 + i), i));
    }
    for (let i = 0; i < Math.ceil(clients / 3); i++) {
      const old = new OldClient(this.#plan.addresses, i);
      this.#oldClients.push(old);
      const asker = { name: `old-${i}`, ask: old.ask };
      this.#run(this.#running, this.#ask(asker, prng(seed * 1000 + 500 + i), clients + i));
    }
    const globs = ['/**', '/drill/**', '/drill/hot/*'];
    for (const [i, glob] of globs.entries()) {
      const client = await this.#connect(i, 5500);
      this.#run(this.#watching, this.#watch(`watch-${i}`, client, glob));
    }
    this.#run(this.#watching, this.#follow('follow-0', await this.#connect(0, 5500)));
    const old = new OldClient(this.#plan.addresses, 1);
    this.#oldClients.push(old);
    this.#run(this.#watching, this.#followOld('old-follow', old));
  }

  /** Stops issuing operations and waits for those in flight. Watches keep running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    if (this.#broken !== null) throw this.#broken.error;
  }

  async close(): Promise<void> {
    this.#stopped = true;
    this.#noMore.abort();
    for (const old of this.#oldClients) old.close();
    await Promise.all(this.#watching);
    await Promise.all(this.#clients.map((client) => client.close()));
  }

  #run(among: Promise<void>[], one: Promise<void>): void {
    among.push(
      one.catch((error: unknown) => {
        this.#broken ??= { error };
      }),
    );
  }

  async #connect(i: number, requestTimeoutMs: number): Promise<Client> {
    const { addresses } = this.#plan;
    const turned = addresses.map((_, k) => addresses[(k + i) % addresses.length] ?? '');
    const client = await connect({ addresses: turned, requestTimeoutMs, client: 'drill' });
    this.#clients.push(client);
    return client;
  }

  /** A third of the clients only write their own files. The others contend for a few hot files. */
  async #ask({ name, ask }: Asker, random: Prng, i: number): Promise<void> {
    const memory = new Map<string, number>();
    for (let n = 0; !this.#stopped; n++) {
      const padding = n % largeEvery === 1 ? `.${'x'.repeat(largeBytes)}` : '';
      const body = `${name}.${n}${padding}`;
      const fresh = {
        kind: 'set',
        path: `/drill/fresh/${name}/n${n % freshFiles}`,
        body,
        guard: n < freshFiles && n % 2 === 0 ? 0 : -1,
      } as const;
      const asked = i % 3 === 0 ? fresh : this.#quarrel(random, memory, body);
      const told = await this.#recorder.ask(name, asked, ask);
      if ('path' in asked) {
        if (told.kind === 'wrote') memory.set(asked.path, told.revision ?? 0);
        if (told.kind === 'value') memory.set(asked.path, told.file?.revision ?? 0);
      }
      await pause(random.below(this.#plan.thinkMsMax));
    }
  }

  #quarrel(random: Prng, memory: ReadonlyMap<string, number>, body: string): Asked {
    const { baseline } = this.#plan;
    const path = `/drill/hot/f${random.below(hotFiles)}`;
    const known = memory.get(path) ?? 0;
    const choice = random.below(100);
    if (choice < 40) return { kind: 'get', path, at: null };
    if (choice < 50) {
      const at = Math.max(baseline, ...memory.values()) - random.below(3);
      return { kind: 'get', path, at: Math.max(baseline, at) };
    }
    if (choice < 58) return { kind: 'rev' };
    if (choice < 92) return { kind: 'set', path, body, guard: choice < 82 ? known : -1 };
    return { kind: 'delete', path, guard: choice < 98 ? known : -1 };
  }

  async #watch(name: string, client: Client, glob: string): Promise<void> {
    await this.#again(name, glob, async (watch, from) => {
      const options = { from, signal: this.#noMore.signal };
      for await (const event of client.watch(glob, options)) this.#told(watch, shown(event));
    });
  }

  /** Follows the whole history as legacy clients do, with one wait per revision. */
  async #follow(name: string, client: Client): Promise<void> {
    await this.#again(name, '/**', async (watch, from) => {
      for (let next = from; !this.#noMore.signal.aborted; ) {
        const event = await client.wait('/**', next, { signal: this.#noMore.signal });
        this.#told(watch, shown(event));
        next = event.revision + 1;
      }
    });
  }

  async #followOld(name: string, old: OldClient): Promise<void> {
    const watch = this.#recorder.watching(name, '/**', this.#plan.baseline + 1);
    for (let next = this.#plan.baseline + 1; !this.#noMore.signal.aborted; ) {
      const told = await old.ask({ kind: 'wait', glob: '/**', from: next }).catch(toldOf);
      if (told.kind === 'event') {
        this.#told(watch, told.event);
        next = told.event.revision + 1;
      } else if (told.kind === 'refused' && told.code === 'ERR_COMPACTED') {
        this.#recorder.noted(watch, { kind: 'compacted', oldest: null });
        return;
      } else await pause(20);
    }
  }

  #told(watch: WatchRecord, event: Shown): void {
    this.#recorder.noted(watch, { kind: 'event', event, ceiling: event.revision });
  }

  /** Runs a watch until it is cancelled, and restarts it if its history was compacted. */
  async #again(
    name: string,
    glob: string,
    run: (watch: WatchRecord, from: number) => Promise<void>,
  ): Promise<void> {
    for (let from: number | null = this.#plan.baseline + 1; from !== null; ) {
      const watch = this.#recorder.watching(name, glob, from);
      try {
        await run(watch, from);
        return;
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        if (error.code === 'ERR_CANCELLED') return;
        if (error.code !== 'ERR_COMPACTED') throw error;
        from = oldestRevision(error);
        this.#recorder.noted(watch, { kind: 'compacted', oldest: from });
      }
    }
  }
}
