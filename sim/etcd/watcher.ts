// An etcd client with several watches on one stream. Like etcd's Go client, it resumes each watch
// after the last event or progress response, on any node.
import type { WatchResponse } from '../../src/protocol/etcd/index.ts';
import { classifyError, type EtcdClient } from './client.ts';
import type { ClientCall, GrpcClientConnection } from './grpc-connection.ts';
import type { WatchRecord } from './records.ts';
import { createRequestSource } from './workloads.ts';

type WatchCursor = Pick<WatchRecord, 'key' | 'rangeEnd' | 'prevKv' | 'filters'> & {
  nextRevision: number;
};
type OpenWatch = { readonly cursor: WatchCursor; readonly record: WatchRecord };

/** The client tries another node after this long without a response. */
const silenceMsMax = 2000;

/** Watches until the run ends. */
export async function runEtcdWatcher(client: EtcdClient): Promise<void> {
  const { cluster, prng, process } = client;
  const source = createRequestSource(client);
  const cursors = Array.from({ length: 1 + prng.below(3) }, (): WatchCursor => {
    const filters = ([[], [], [], ['NOPUT'], ['NODELETE']] as const)[prng.below(5)] ?? [];
    return {
      ...source.drawKeyRange(),
      prevKv: prng.below(3) > 0,
      filters,
      nextRevision: prng.below(3),
    };
  });
  cluster.checkers.etcdChecker.records.watchCursors.push(...cursors);
  for (;;) {
    const connection = await client.ensureConnection();
    if (connection !== null) await new SimWatchStream(client, connection, cursors).run();
    client.disconnect();
    if (!cluster.haveFaultsStopped && prng.below(2) === 0) {
      // Fall behind, replay the past, or start in the future.
      const cursor = cursors[prng.below(cursors.length)] as WatchCursor;
      cursor.nextRevision = source.drawRecentRevision();
      await process.sleep(prng.below(300));
    }
    await process.sleep(20);
  }
}

class SimWatchStream {
  readonly #client: EtcdClient;
  readonly #call: ClientCall<'watch'>;
  /** The watches that have no `created` response yet, in order. */
  readonly #unconfirmedWatches: OpenWatch[] = [];
  readonly #openWatchesById = new Map<bigint, OpenWatch>();
  #lastResponseAtMs: number;
  #isEnded = false;

  constructor(
    client: EtcdClient,
    connection: GrpcClientConnection,
    cursors: readonly WatchCursor[],
  ) {
    this.#client = client;
    this.#lastResponseAtMs = client.cluster.world.nowMs;
    this.#call = connection.openCall(
      'watch',
      { requiresLeader: client.prng.below(2) === 0 },
      {
        onMessage: (response) => this.#onResponse(response),
        onEnded: (status) => {
          this.#isEnded = true;
          if (status !== null) classifyError(status);
        },
      },
    );
    for (const cursor of cursors) this.#createWatch(cursor);
  }

  /** Requests progress at intervals. Resolves when the client should move to another node. */
  async run(): Promise<void> {
    const { cluster, prng, process } = this.#client;
    const leavesAtMs = cluster.world.nowMs + (cluster.haveFaultsStopped ? 4000 : prng.below(1000));
    for (;;) {
      this.#call.send({ progressRequest: {} });
      await process.sleep(cluster.haveFaultsStopped ? 500 : 20 + prng.below(200));
      const { nowMs } = cluster.world;
      if (this.#isEnded || nowMs > leavesAtMs || nowMs - this.#lastResponseAtMs > silenceMsMax)
        return;
    }
  }

  #createWatch(cursor: WatchCursor): void {
    const { cluster, name } = this.#client;
    const { key, rangeEnd, prevKv, filters, nextRevision: startRevision } = cursor;
    const createRequest = { key, rangeEnd, prevKv, filters, startRevision };
    const record = { ...createRequest, client: name, responses: [] };
    cluster.checkers.etcdChecker.records.watches.push(record);
    this.#unconfirmedWatches.push({ cursor, record });
    this.#call.send({ createRequest });
  }

  #onResponse(response: WatchResponse): void {
    const { watchId, created, header } = response;
    this.#lastResponseAtMs = this.#client.cluster.world.nowMs;
    this.#client.highestSeenRevision = Math.max(
      this.#client.highestSeenRevision,
      header?.revision ?? 0,
    );
    const fresh = created ? this.#unconfirmedWatches.shift() : undefined;
    if (fresh !== undefined) this.#openWatchesById.set(watchId, fresh);
    for (const [id, watch] of [...this.#openWatchesById]) {
      if (id === watchId || (watchId === -1n && !created)) this.#advanceCursor(watch, response);
    }
  }

  #advanceCursor({ cursor, record }: OpenWatch, response: WatchResponse): void {
    const { canceled, compactRevision, created, events, header, watchId } = response;
    record.responses.push({ atMs: this.#lastResponseAtMs, response });
    const revision = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0;
    if (canceled) {
      this.#openWatchesById.delete(watchId);
      if (compactRevision === 0) return;
      cursor.nextRevision = compactRevision;
      this.#createWatch(cursor);
    } else if (!created || cursor.nextRevision === 0) cursor.nextRevision = revision + 1;
  }
}
