// An etcd client with several watches on one stream. Like etcd's Go client, it resumes each watch
// after the last event or progress response, on any node.
import type { WatchResponse } from '../../protocol/etcd/index.ts';
import { classifyError, type EtcdClient } from './client.ts';
import type { ClientCall, GrpcClientConnection } from './grpc-connection.ts';
import type { WatchRecord } from './records.ts';
import { createRequestSource } from './workloads.ts';

type Cursor = Pick<WatchRecord, 'key' | 'rangeEnd' | 'prevKv' | 'filters'> & { next: number };
type OpenWatch = { readonly cursor: Cursor; readonly record: WatchRecord };

/** The client tries another node after this long without a response. */
const silenceMsMax = 2000;

/** Watches until the run ends. */
export async function runEtcdWatcher(client: EtcdClient): Promise<void> {
  const { cluster, prng, process } = client;
  const source = createRequestSource(client);
  const cursors = Array.from({ length: 1 + prng.below(3) }, (): Cursor => {
    const filters = ([[], [], [], ['NOPUT'], ['NODELETE']] as const)[prng.below(5)] ?? [];
    return { ...source.keyRange(), prevKv: prng.below(3) > 0, filters, next: prng.below(3) };
  });
  cluster.checkers.etcd.records.cursors.push(...cursors);
  for (;;) {
    const connection = await client.connection();
    if (connection !== null) await new WatchStream(client, connection, cursors).run();
    client.hangUp();
    if (!cluster.calm && prng.below(2) === 0) {
      // Fall behind, replay the past, or start in the future.
      const cursor = cursors[prng.below(cursors.length)] as Cursor;
      cursor.next = source.nearRevision();
      await process.sleep(prng.below(300));
    }
    await process.sleep(20);
  }
}

class WatchStream {
  readonly #client: EtcdClient;
  readonly #call: ClientCall<'watch'>;
  /** The watches that have no `created` response yet, in order. */
  readonly #creating: OpenWatch[] = [];
  readonly #open = new Map<bigint, OpenWatch>();
  #heardAtMs: number;
  #isEnded = false;

  constructor(client: EtcdClient, connection: GrpcClientConnection, cursors: readonly Cursor[]) {
    this.#client = client;
    this.#heardAtMs = client.cluster.world.nowMs;
    this.#call = connection.open('watch', client.prng.below(2) === 0, {
      message: (response) => this.#onResponse(response),
      ended: (status) => {
        this.#isEnded = true;
        if (status !== null) classifyError(status);
      },
    });
    for (const cursor of cursors) this.#create(cursor);
  }

  /** Requests progress at intervals. Resolves when the client should move to another node. */
  async run(): Promise<void> {
    const { cluster, prng, process } = this.#client;
    const leavesAtMs = cluster.world.nowMs + (cluster.calm ? 4000 : prng.below(1000));
    for (;;) {
      this.#call.send({ progressRequest: {} });
      await process.sleep(cluster.calm ? 500 : 20 + prng.below(200));
      const { nowMs } = cluster.world;
      if (this.#isEnded || nowMs > leavesAtMs || nowMs - this.#heardAtMs > silenceMsMax) return;
    }
  }

  #create(cursor: Cursor): void {
    const { cluster, name } = this.#client;
    const { key, rangeEnd, prevKv, filters, next: startRevision } = cursor;
    const createRequest = { key, rangeEnd, prevKv, filters, startRevision };
    const record = { ...createRequest, client: name, responses: [] };
    cluster.checkers.etcd.records.watches.push(record);
    this.#creating.push({ cursor, record });
    this.#call.send({ createRequest });
  }

  #onResponse(response: WatchResponse): void {
    const { watchId, created, header } = response;
    this.#heardAtMs = this.#client.cluster.world.nowMs;
    this.#client.revision = Math.max(this.#client.revision, header?.revision ?? 0);
    const fresh = created ? this.#creating.shift() : undefined;
    if (fresh !== undefined) this.#open.set(watchId, fresh);
    for (const [id, watch] of [...this.#open]) {
      if (id === watchId || (watchId === -1n && !created)) this.#advance(watch, response);
    }
  }

  #advance({ cursor, record }: OpenWatch, response: WatchResponse): void {
    const { canceled, compactRevision, created, events, header, watchId } = response;
    record.responses.push({ atMs: this.#heardAtMs, response });
    const revision = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0;
    if (canceled) {
      this.#open.delete(watchId);
      if (compactRevision === 0) return;
      cursor.next = compactRevision;
      this.#create(cursor);
    } else if (!created || cursor.next === 0) cursor.next = revision + 1;
  }
}
