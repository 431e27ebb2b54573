import { limits } from '../../../../base/index.ts';
import { EtcdKeyValue } from '../../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  methods,
  type WatchCreateRequest,
  type WatchEvent,
  type WatchRequest,
} from '../../../../protocol/etcd/index.ts';
import type { RequestReceiver } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { etcdEstimates } from '../flow/estimates.ts';
import { type ServiceFactory, stream } from '../handler.ts';
import { EventOption } from './changes.ts';
import { noWatchId, ProgressReporter, type TrackedWatch } from './progress.ts';
import { toFragments, type WatchCall } from './responses.ts';
import { WatchSet } from './watch-set.ts';

type StreamWatch = TrackedWatch & {
  readonly allowsFragments: boolean;
  /** The client's permissions when the range was last checked against them. */
  checkedScope: unknown;
  readonly abandon: () => void;
};

/** Some clients never cancel a compacted watch, so a stream remembers only the latest ones. */
const compactedIdsMax = 256;

const tooLargeReason = `the events of one revision exceed ${limits.etcdResponseBytesMax} bytes; watch with fragment`;
const lostValueReason = 'a value of these events is damaged, and no copy was found';

/** The Watch service. */
export const watchService: ServiceFactory = (context) => [
  stream(methods.watch, (call) => new EtcdWatchStream(context, call)),
];

/** Handles the requests of one Watch call. */
class EtcdWatchStream implements RequestReceiver<WatchRequest> {
  readonly #context: ServiceContext;
  readonly #call: WatchCall;
  readonly #watches: WatchSet;
  readonly #progress: ProgressReporter;
  readonly #watchesById = new Map<bigint, StreamWatch>();
  /** As in etcd, the id of a compacted watch stays in use until the client cancels it. */
  readonly #compactedIds = new Set<bigint>();
  #nextId = 0n;

  constructor(context: ServiceContext, call: WatchCall) {
    const watches = new WatchSet({
      context,
      call,
      hasCapacity: () => call.hasCapacity(),
      onCaughtUp: () => this.#progress.sendDue(),
    });
    this.#context = context;
    this.#call = call;
    this.#watches = watches;
    this.#progress = new ProgressReporter({ context, call, watches });
    call.onDrain = () => {
      watches.resume();
      this.#progress.sendDue();
    };
    call.onPermissionsChanged = () => {
      for (const entry of this.#watchesById.values()) this.#cancelIfDenied(entry);
    };
    call.onEnd(() => {
      context.stats.watchCount -= this.#watchesById.size;
      for (const entry of this.#watchesById.values()) call.client.unregisterWait(entry);
      this.#watchesById.clear();
    });
  }

  message({ createRequest, cancelRequest, progressRequest }: WatchRequest): void {
    if (createRequest !== null) {
      // An empty key means the lowest one.
      this.#createWatch({ ...createRequest, key: createRequest.key || '\0' });
    } else if (cancelRequest !== null) {
      this.#cancelWatch(cancelRequest.watchId);
    } else if (progressRequest !== null) {
      this.#progress.handleProgressRequest();
    }
  }

  /** The watches continue. The JSON gateway half-closes every stream after its request body. */
  halfClose(): void {}

  #createWatch(request: WatchCreateRequest): void {
    const { client } = this.#call;
    const { key, rangeEnd, startRevision } = request;
    const header = this.#context.header();
    const reject = (cancelReason: string) =>
      this.#call.send({
        header,
        watchId: noWatchId,
        created: true,
        canceled: true,
        cancelReason,
      });
    const reason = this.#getCreateRefusal(request);
    if (reason !== null) return reject(reason);

    const id = request.watchId === 0n ? this.#findFreeId() : request.watchId;
    const entry: StreamWatch = {
      id,
      watch: this.#watches.add({
        key,
        rangeEnd,
        startRevision: startRevision === 0 ? header.revision + 1 : startRevision,
        eventOptions: toEventOptions(request),
        onEvents: (events, through, bytes) => this.#sendEvents(entry, events, through, bytes),
        onCompacted: (compactRevision) => this.#endCompacted(entry, compactRevision),
      }),
      progressRevisionMin: startRevision === 0 ? header.revision : startRevision,
      hadNoEventThisInterval: true,
      allowsFragments: request.fragment,
      checkedScope: client.scope,
      // The connection cancels the call before it closes the client.
      abandon: () => {},
    };
    if (!client.registerWait(entry, etcdEstimates.watch + key.length + rangeEnd.length)) {
      this.#watches.delete(entry.watch);
      const refusal = client.account?.checkWatch();
      if (refusal) return reject(`${etcdErrors.tooManyRequests.message}: ${refusal.message}`);
      const { watchersPerConnectionMax } = client.limits;
      return reject(
        `${etcdErrors.tooManyRequests.message}: a connection may have ${watchersPerConnectionMax} watches, and this node as many as its memory allows`,
      );
    }
    this.#watchesById.set(id, entry);
    this.#context.stats.watchCount += 1;
    this.#progress.add(entry, request.progressNotify);
    this.#call.send({ header, watchId: id, created: true });
  }

  /** Returns the reason why the watch cannot be created, or `null`. */
  #getCreateRefusal({ key, rangeEnd, startRevision, watchId }: WatchCreateRequest): string | null {
    if (startRevision < 0) return etcdErrors.compacted.message;
    if (Math.max(key.length, rangeEnd.length) > limits.pathBytesMax) {
      return `${etcdErrors.requestTooLarge.message}: a watched key may have ${limits.pathBytesMax} bytes`;
    }
    if (!this.#call.mayRead(key, rangeEnd)) return formatDenial(this.#call.permissionError);
    if (rangeEnd !== '' && rangeEnd !== '\0' && key >= rangeEnd) {
      return 'mvcc: watcher range is empty';
    }
    const isTaken = watchId === noWatchId || (watchId !== 0n && this.#isInUse(watchId));
    return isTaken ? 'mvcc: duplicate watch ID provided on the WatchStream' : null;
  }

  #isInUse(id: bigint): boolean {
    return this.#watchesById.has(id) || this.#compactedIds.has(id);
  }

  #findFreeId(): bigint {
    while (this.#isInUse(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #sendEvents(
    entry: StreamWatch,
    events: readonly WatchEvent[],
    through: number,
    bytes: number,
  ): void {
    if (this.#cancelIfDenied(entry)) return;
    // Failing the stream would make the client resume at the same events for ever.
    if (this.#hasLostValue(events)) return this.#endCompacted(entry, through + 1, lostValueReason);
    const header = this.#context.header(through);
    entry.hadNoEventThisInterval = false;
    this.#context.stats.sentEventCount += events.length;
    const response = { header, watchId: entry.id, events };
    const fragmentBytes = limits.etcdRequestBytesMax;
    if (entry.allowsFragments && bytes > fragmentBytes)
      this.#call.send(response, toFragments(header, entry.id, events, fragmentBytes));
    else if (bytes <= limits.etcdResponseBytesMax) this.#call.send(response);
    // A compaction is the only result after which every client reloads instead of resuming.
    else this.#endCompacted(entry, through + 1, tooLargeReason);
  }

  #hasLostValue(events: readonly WatchEvent[]): boolean {
    const { lost } = this.#context.node.values;
    const isLost = (kv: WatchEvent['kv']): boolean =>
      kv instanceof EtcdKeyValue && kv.file !== null && lost.has(kv.file);
    return lost.size > 0 && events.some(({ kv, prevKv }) => isLost(kv) || isLost(prevKv));
  }

  #cancelWatch(watchId: bigint): void {
    const entry = this.#watchesById.get(watchId);
    const header = this.#context.header();
    if (entry !== undefined) this.#endWatch(entry, { header });
    else if (this.#compactedIds.delete(watchId))
      this.#call.send({ header, watchId, canceled: true });
  }

  #endCompacted(entry: StreamWatch, compactRevision: number, cancelReason = ''): void {
    const ids = this.#compactedIds.add(entry.id);
    const [oldest = entry.id] = ids;
    if (ids.size > compactedIdsMax) ids.delete(oldest);
    this.#endWatch(entry, { compactRevision, cancelReason });
  }

  /** Returns true if the client has lost the permission to read the range. */
  #cancelIfDenied(entry: StreamWatch): boolean {
    const call = this.#call;
    const { scope } = call.client;
    if (scope === entry.checkedScope) return false;
    entry.checkedScope = scope;
    const { key, rangeEnd } = entry.watch.spec;
    if (call.mayRead(key, rangeEnd)) return false;
    this.#endWatch(entry, { cancelReason: formatDenial(call.permissionError) });
    return true;
  }

  /** By default the response has no revision, so that no client resumes after missed events. */
  #endWatch(entry: StreamWatch, fields: Parameters<WatchCall['send']>[0]): void {
    if (this.#watchesById.delete(entry.id)) this.#context.stats.watchCount -= 1;
    this.#watches.delete(entry.watch);
    this.#progress.delete(entry);
    this.#call.client.unregisterWait(entry);
    const header = this.#context.header(0);
    this.#call.send({ header, watchId: entry.id, canceled: true, ...fields });
    this.#progress.sendDue();
  }
}

const toEventOptions = ({ filters, prevKv }: WatchCreateRequest): number =>
  (filters.includes('NOPUT') ? EventOption.noPut : 0) |
  (filters.includes('NODELETE') ? EventOption.noDelete : 0) |
  (prevKv ? EventOption.prevKv : 0);

/** Clients compare the reason with the text of a gRPC error in Go. */
function formatDenial(denial: EtcdError): string {
  const code = denial === etcdErrors.permissionDenied ? 'PermissionDenied' : 'InvalidArgument';
  return `rpc error: code = ${code} desc = ${denial.message}`;
}
