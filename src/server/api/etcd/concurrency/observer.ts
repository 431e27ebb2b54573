import type { Init, KeyValue, LeaderResponse } from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { EventOption } from '../watch/changes.ts';
import { type WatchRequest, WatchSet } from '../watch/watch-set.ts';
import { scanQueue, toQueueRange } from './operations.ts';

/** Streams the leader of an election, and each value that it proclaims. */
export class Observer {
  readonly #context: ServiceContext;
  readonly #call: Call<Init<LeaderResponse>>;
  readonly #name: string;
  readonly #watches: WatchSet;

  constructor(context: ServiceContext, call: Call<Init<LeaderResponse>>, name: string) {
    this.#context = context;
    this.#call = call;
    this.#name = name;
    this.#watches = new WatchSet({ context, call, hasCapacity: () => call.hasCapacity() });
    call.onDrain = () => this.#watches.resume();
    call.onPermissionsChanged = () => this.#checkPermission();
  }

  findLeader(): void {
    const etcd = this.#context.etcd();
    this.#watches.clear();
    this.#call.scan(scanQueue(etcd, this.#name), (leader) => {
      if (leader !== null) return this.#follow(leader, etcd.revision);
      const range = toQueueRange(this.#name);
      this.#watch({ ...range, options: EventOption.noDelete }, etcd.revision, ([first]) => {
        if (first?.kv) this.#follow(first.kv, first.kv.modRevision);
      });
    });
  }

  #follow(leader: KeyValue, revision: number): void {
    this.#send(leader, revision);
    this.#watch({ key: leader.key, rangeEnd: '', options: 0 }, revision, (events) => {
      for (const { type, kv } of events) {
        if (type === 'DELETE' || kv === null) return this.findLeader();
        this.#send(kv, kv.modRevision);
      }
    });
  }

  #watch(
    request: Pick<WatchRequest, 'key' | 'rangeEnd' | 'options'>,
    after: number,
    onEvents: WatchRequest['onEvents'],
  ): void {
    this.#watches.clear();
    if (this.#call.isEnded) return;
    const onCompacted = () => this.findLeader();
    this.#watches.add({ ...request, from: after + 1, onEvents, onCompacted });
  }

  #send(kv: KeyValue, revision: number): void {
    this.#checkPermission();
    this.#call.send({ header: this.#context.header(revision), kv });
  }

  #checkPermission(): void {
    const { key, rangeEnd } = toQueueRange(this.#name);
    if (!this.#call.mayRead(key, rangeEnd)) this.#call.fail(this.#call.denial);
  }
}
