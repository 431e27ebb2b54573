import { createHash } from 'node:crypto';
import { limits, must, Ring } from '../../../base/index.ts';
import {
  EtcdKeyValue,
  type EtcdState,
  type EtcdVersion,
  leaseKey,
  type Scan,
  scanSort,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import {
  type BoltFile,
  compareSnapshotLeases,
  etcdErrors,
  grpcCodes,
  type Init,
  leafBytesMax,
  methods,
  planSnapshot,
  type SnapshotLease,
  type SnapshotResponse,
  type SnapshotValues,
  withheldSnapshotAuth,
} from '../../../protocol/etcd/index.ts';
import { type ResponseScan, type ScanOwner, ScanRunner } from '../rpc/index.ts';
import type { EtcdCall } from './call.ts';
import type { ServiceContext } from './context.ts';
import { toEtcdError } from './errors.ts';
import { type ServiceFactory, unary } from './handler.ts';

/** The cost of building one page of up to 32 KiB, in examined files. */
const pageCost = 256;
const keysPerStep = 1024;
const readAheadBytes = 512 * 1024;

const stalledError = {
  code: grpcCodes.deadlineExceeded,
  message: `the client read nothing of the snapshot for ${limits.etcdSnapshotStallMs / 1000} s`,
};

/** A named client that may read all keys gets a snapshot without the users and their password hashes. */
const maySave = (call: EtcdCall<Init<SnapshotResponse>>): boolean =>
  call.client.getRefusal('operate') === null ||
  (call.client.author.name !== '' && !call.client.scope?.userAccess && call.mayRead('\0', '\0'));

/** Maintenance.Snapshot: streams the live keys and leases as a database that etcd can restore. */
export const snapshotService: ServiceFactory = (context) => {
  let running = 0;
  const handle = (call: EtcdCall<Init<SnapshotResponse>>): void => {
    if (!maySave(call)) return call.fail(call.permissionError);
    if (running >= limits.etcdSnapshotsMax) return call.fail(etcdErrors.tooManyRequests);
    running += 1;
    call.onEnd(() => {
      running -= 1;
    });
    const save = (): void => {
      // An import may have begun during the read barrier.
      const unavailable = context.getUnavailableError();
      if (unavailable !== null) return call.fail(unavailable);
      const { revision } = context.etcdState();
      call.onEnd(context.node.values.hold());
      call.runScanInSlices(
        scanLayout(context.node.view(), context.etcdState(), call.client.operatorNode !== null),
        (layout) => stream(context, call, layout, revision),
      );
    };
    // After the loss of a quorum, this node may have the only copy of the data.
    const saveWithoutLeader = (): void => {
      context.server.environment.logger.error(
        { revision: context.etcdState().revision },
        "saving a snapshot of this node's state without a leader; other members may have later writes",
      );
      save();
    };
    call.afterReadBarrier(save, (error) => {
      const isUnconfirmed = error.code === 'ERR_NO_LEADER' || error.code === 'ERR_TIMEOUT';
      const { raft, replica } = context.node.status();
      if (isUnconfirmed && replica === null && raft.leader === null) saveWithoutLeader();
      else call.fail(error);
    });
  };
  return [unary(methods.snapshot, handle, { isLongLived: true })];
};

/** Holds the values of the next few pages. */
class ValueWindow implements SnapshotValues {
  readonly #keys: readonly EtcdVersion[];
  /** By the index of their key. */
  readonly #bodies = new Ring<Uint8Array>(0);
  #bytes = 0;

  constructor(keys: readonly EtcdVersion[]) {
    this.#keys = keys;
  }

  get coversNextPage(): boolean {
    return this.#bytes > leafBytesMax || this.#bodies.endIndex === this.#keys.length;
  }

  lengthAt(index: number): number {
    return this.#keys[index]?.length ?? 0;
  }

  takeAt(index: number): Uint8Array {
    this.#bytes -= this.#entryBytesMin(index);
    return must(this.#bodies.shift(), 'the values of a page must be loaded');
  }

  *loadMore(): ResponseScan<void> {
    const from = this.#bodies.endIndex;
    let [to, bytes] = [from, 0];
    while (to < this.#keys.length && bytes < readAheadBytes) bytes += this.#entryBytesMin(to++);
    const files = this.#keys.slice(from, to).flatMap(({ file }) => file ?? []);
    yield { files, bytes };
    for (const { body } of files) this.#bodies.push(body);
    this.#bytes += bytes;
    yield to - from;
  }

  /** In a page, each value also has an element header and a revision. */
  #entryBytesMin(index: number): number {
    return 32 + this.lengthAt(index);
  }
}

type Layout = { readonly file: BoltFile; readonly values: ValueWindow };

function* scanDeletedKeys({ history, keys, revision }: EtcdState): Scan<string[]> {
  const deleted: string[] = [];
  for (let at = history.findPosition(revision); at < history.endPosition; at += keysPerStep) {
    for (const { kv } of history.slice(at, at + keysPerStep))
      if (kv.version === 0 && keys.get(kv.key) === undefined) deleted.push(kv.key);
    yield keysPerStep;
  }
  return deleted;
}

/** Reads no values. */
function* scanLayout(state: TreeState, etcd: EtcdState, includesUsers: boolean): Scan<Layout> {
  const leases: SnapshotLease[] = [];
  for (const { id, lease } of etcd.leases) {
    const lengthMs = state.leases.get(leaseKey(lease))?.lengthMs ?? 0;
    if (leases.push({ id, ttl: Math.ceil(lengthMs / 1000) }) % keysPerStep === 0) yield keysPerStep;
  }
  const keys: EtcdVersion[] = [];
  for (const kv of etcd.keys) if (keys.push(kv) % keysPerStep === 0) yield pageCost;
  const sorted = yield* scanSort(keys, (a, b) => a.modRevision - b.modRevision);
  const values = new ValueWindow(sorted);
  const { revision, tokenKey, users, roles } = etcd.auth;
  const plan = planSnapshot({
    auth: includesUsers
      ? { isEnabled: tokenKey !== null, revision, users: [...users], roles: [...roles] }
      : withheldSnapshotAuth,
    revision: etcd.revision,
    keys: {
      length: sorted.length,
      at: (index) => {
        const kv = sorted.at(index);
        return kv && new EtcdKeyValue(kv);
      },
    },
    values,
    deletedKeys: yield* scanDeletedKeys(etcd),
    leases: yield* scanSort(leases, compareSnapshotLeases),
  });
  for (;;) {
    const step = plan.next();
    if (step.done === true) return { file: step.value, values };
    yield pageCost;
  }
}

/** Sends pages while the client keeps up, and finally their SHA-256. */
function stream(
  context: ServiceContext,
  call: EtcdCall<Init<SnapshotResponse>>,
  { file, values }: Layout,
  revision: number,
): void {
  const header = context.header(revision);
  const hash = createHash('sha256');
  let stallTimer: Timer | null = null;

  function* scanPages(): ResponseScan<Uint8Array> {
    for (let remainingBytes = file.size; ;) {
      while (!values.coversNextPage) yield* values.loadMore();
      while (!call.hasCapacity()) {
        stallTimer = context.clock.after(limits.etcdSnapshotStallMs, () => call.fail(stalledError));
        yield 'pause';
        stallTimer.cancel();
      }
      const step = file.chunks.next();
      if (step.done === true) return hash.digest();
      hash.update(step.value);
      remainingBytes -= step.value.length;
      call.send({ header, remainingBytes, blob: step.value });
      yield pageCost;
    }
  }

  const owner: ScanOwner = {
    lane: call.lane,
    scanMemory: call.scanMemory,
    fail(error) {
      const etcdError = toEtcdError(error);
      // On `Unavailable`, etcdctl would start again for ever.
      const code = error.code === 'ERR_DISK_CORRUPT' ? grpcCodes.dataLoss : etcdError.code;
      call.fail({ ...etcdError, code });
    },
    onException: (error) => call.onException(error),
  };
  const runner = new ScanRunner(context, owner, scanPages(), (blob) =>
    call.respond({ header, blob }),
  );
  call.onDrain = () => runner.resume();
  call.onEnd(() => {
    stallTimer?.cancel();
    runner.stop();
  });
  runner.start();
}
