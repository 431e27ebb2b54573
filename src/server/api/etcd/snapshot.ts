import { createHash } from 'node:crypto';
import { limits } from '../../../base/index.ts';
import {
  type EtcdKeyValue,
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
  methods,
  planSnapshot,
  type SnapshotLease,
  type SnapshotResponse,
} from '../../../protocol/etcd/index.ts';
import { type Cancel, runScan } from '../../node/index.ts';
import type { EtcdCall } from './call.ts';
import type { ServiceContext } from './context.ts';
import { type ServiceFactory, unary } from './handler.ts';

/** The cost of building one page of up to 32 KiB, in examined files. */
const pageCost = 256;
const keysPerStep = 1024;

const stalledError = {
  code: grpcCodes.deadlineExceeded,
  message: `the client read nothing of the snapshot for ${limits.etcdSnapshotStallMs / 1000} s`,
};

/** Maintenance.Snapshot: streams the live keys and leases as a database that etcd can restore. */
export const snapshotService: ServiceFactory = (context) => {
  let running = 0;
  const handle = (call: EtcdCall<Init<SnapshotResponse>>): void => {
    if (call.client.getRefusal('operate') !== null) return call.fail(call.permissionError);
    if (running >= limits.etcdSnapshotsMax) return call.fail(etcdErrors.tooManyRequests);
    running += 1;
    call.onEnd(() => {
      running -= 1;
    });
    call.afterReadBarrier(() => {
      // An import may have begun during the read barrier.
      const unavailable = context.getUnavailableError();
      if (unavailable !== null) return call.fail(unavailable);
      const { revision } = context.etcdState();
      call.runScanInSlices(scanLayout(context.node.view(), context.etcdState()), (file) =>
        stream(context, call, file, revision),
      );
    });
  };
  return [unary(methods.snapshot, handle, { isLongLived: true })];
};

/** The result refers to the stored values instead of copying them. */
function* scanLayout(state: TreeState, etcd: NonNullable<TreeState['etcd']>): Scan<BoltFile> {
  const leases: SnapshotLease[] = [];
  for (const { id, lease } of etcd.leases) {
    const lengthMs = state.leases.get(leaseKey(lease))?.lengthMs ?? 0;
    if (leases.push({ id, ttl: Math.ceil(lengthMs / 1000) }) % keysPerStep === 0) yield keysPerStep;
  }
  const keys: EtcdKeyValue[] = [];
  for (const kv of etcd.keys) if (keys.push(kv) % keysPerStep === 0) yield pageCost;
  const plan = planSnapshot({
    revision: etcd.revision,
    keys: yield* scanSort(keys, (a, b) => a.modRevision - b.modRevision),
    leases: yield* scanSort(leases, compareSnapshotLeases),
  });
  for (;;) {
    const step = plan.next();
    if (step.done === true) return step.value;
    yield pageCost;
  }
}

/** Sends pages while the client keeps up, and finally their SHA-256. */
function stream(
  context: ServiceContext,
  call: EtcdCall<Init<SnapshotResponse>>,
  file: BoltFile,
  revision: number,
): void {
  const header = context.header(revision);
  const hash = createHash('sha256');
  let remainingBytes = file.size;
  let timer: Timer | null = null;
  let cancelScan: Cancel = () => {};

  function* scanPages(): Scan<void> {
    while (!call.isEnded && call.hasCapacity()) {
      const step = file.chunks.next();
      if (step.done === true) return call.respond({ header, blob: hash.digest() });
      hash.update(step.value);
      remainingBytes -= step.value.length;
      call.send({ header, remainingBytes, blob: step.value });
      yield pageCost;
    }
    if (call.isEnded) return;
    call.onDrain = resume;
    timer = context.clock.after(limits.etcdSnapshotStallMs, () => call.fail(stalledError));
  }

  function resume(): void {
    timer?.cancel();
    call.onDrain = null;
    cancelScan = runScan(
      call.client.lane,
      scanPages(),
      () => {},
      (error) => call.onException(error),
    );
  }

  call.onEnd(() => {
    timer?.cancel();
    cancelScan();
  });
  resume();
}
