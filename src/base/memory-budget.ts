import { limits } from './limits.ts';

const kib = 1024;
const mib = 1024 * kib;

/** The memory that one node may use. */
export type MemoryLimits = {
  /** The limit of V8's old generation. */
  readonly heapBytes: number;
  /** The limit of the whole process, including buffers outside the heap. */
  readonly processBytes: number;
};

/** The bytes that all clients together may hold at each stage of their requests. */
export type ClientBudget = {
  readonly input: number;
  readonly requests: number;
  readonly results: number;
  readonly responses: number;
  readonly streams: number;
};

/** The bounds of everything that grows in a node's memory. */
export type MemoryBudget = {
  /** The cluster rejects writes that add data once the tree's estimated usage reaches this. */
  readonly quotaBytes: number;
  /**
   * The quota for all data, including the values on disk. If `null`, those values count towards
   * `quotaBytes`.
   */
  readonly diskQuotaBytes: number | null;
  /** A replica stops reading the log once its tree is this large. */
  readonly replicaTreeBytesMax: number;
  /** The limit for the combined size of the current tree and a snapshot that is being received. */
  readonly treeAndSnapshotBytes: number;
  readonly historyBytes: number;
  readonly historyEventBytes: number;
  readonly valueCacheBytes: number;
  readonly snapshotEveryBytes: number;
  readonly catchUpLogBytes: number;
  /**
   * Once the log has grown by this much since the last snapshot, large writes wait until the
   * snapshot in progress is complete.
   */
  readonly logGrowthBytesMax: number;
  /** The number of proposed writes without an outcome, beyond which further ones wait. */
  readonly pendingRequestsMax: number;
  readonly proposalBytes: number;
  readonly uncommittedBytes: number;
  readonly forwardedWriteBytes: number;
  readonly clients: ClientBudget;
  readonly connectionsMax: number;
};

export type BudgetOptions = {
  /** Replaces the default quota. */
  readonly quotaBytes?: number | undefined;
  /** The node has no data directory, so its snapshots occupy memory too. */
  readonly isDiskless?: boolean;
};

/**
 * The heap size of an idle node. The next constant is its resident size, plus the garbage that V8
 * accumulates before it collects buffers.
 */
const idleHeapBytes = 24 * mib;
const idleProcessBytes = 192 * mib;
/** What a small node can take from that allowance for garbage, because V8 then collects sooner. */
const smallNodeQuotaBytes = 16 * mib;

/** Approximate heap of one pending write and one connection. */
const proposalCost = 2 * kib;
const connectionCost = 12 * kib;
/** The resident memory of a TLS connection with a watch. Without TLS it is less than half. */
const tlsConnectionBytes = 48 * kib;
/** A node accepts this many wherever the heap allows it, so only further ones must fit with TLS. */
const baseConnectionCount = 10_000;

/** Divides a node's memory among its consumers. Each share is capped by its entry in `limits`. */
export function memoryBudget(
  { heapBytes, processBytes }: MemoryLimits,
  { quotaBytes, isDiskless = false }: BudgetOptions = {},
): MemoryBudget {
  const heap = Math.max(heapBytes - idleHeapBytes, 8 * mib);
  const buffers = Math.max(processBytes - idleProcessBytes, 16 * mib);
  const both = Math.min(heap, buffers);
  // A node holds two trees while it receives a snapshot, and they may be wholly on the heap.
  const treeBytes = isDiskless
    ? buffers / 6
    : Math.min(buffers / 2, buffers / 4 + smallNodeQuotaBytes);
  const defaultQuota = roundDown(Math.min(0.4 * heap, treeBytes));
  const quota = quotaBytes ?? defaultQuota;
  const share = (bytes: number, max: number, min = 0): number =>
    Math.floor(Math.min(max, Math.max(min, bytes)));
  const writeBytes = 4 * limits.valueBytesMax;
  return {
    quotaBytes: quota,
    diskQuotaBytes: null,
    replicaTreeBytesMax: 2 * Math.max(quota, defaultQuota),
    // Each tree may have the quota, half as much etcd history, and the writes that were in flight. The
    // data may also date from a larger quota, so the bound must not fall in steps as the quota does.
    treeAndSnapshotBytes: Math.max(
      3.5 * quota,
      0.75 * buffers,
      isDiskless ? 0 : 3.5 * ((processBytes - idleProcessBytes) / 4 + smallNodeQuotaBytes),
    ),
    historyBytes: share(Math.min(heap / 8, buffers / 12), limits.historyBytesMax, writeBytes),
    historyEventBytes: share(both / 32, limits.historyEventBytesMax),
    valueCacheBytes: share(buffers / 16, limits.valueCacheBytes, writeBytes),
    snapshotEveryBytes: share(both / 16, limits.snapshotEveryBytes, 2 * mib),
    catchUpLogBytes: share(both / 128, limits.catchUpLogBytes),
    logGrowthBytesMax: share(Math.min(heap, buffers / 8), Number.POSITIVE_INFINITY, writeBytes),
    pendingRequestsMax: share(both / 8 / proposalCost, limits.proposalsMax),
    proposalBytes: share(buffers / 32, limits.proposalBytesMax, writeBytes),
    uncommittedBytes: share(
      Math.min(heap / 8, buffers / 32),
      limits.uncommittedBytesMax,
      writeBytes,
    ),
    forwardedWriteBytes: share(buffers / 32, limits.forwardedWriteBytesMax, writeBytes),
    clients: {
      input: share(Math.min(heap / 8, buffers / 16), limits.clientStageBytesMax),
      requests: share(Math.min(heap / 16, buffers / 32), limits.clientStageBytesMax),
      results: share(Math.min(heap / 16, buffers / 32), limits.clientStageBytesMax),
      responses: share(Math.min(heap / 16, buffers / 32), limits.clientStageBytesMax),
      streams: share(both / 4, limits.streamBytesMax),
    },
    connectionsMax: share(
      Math.min(
        both / 4 / connectionCost,
        Math.max(baseConnectionCount, buffers / 2 / tlsConnectionBytes),
      ),
      limits.connectionsMax,
    ),
  };
}

/** Keeps four significant bits, so that machines whose sizes differ slightly get the same quota. */
function roundDown(bytes: number): number {
  if (!Number.isFinite(bytes)) return bytes;
  const step = 2 ** (Math.floor(Math.log2(bytes)) - 3);
  return Math.floor(bytes / step) * step;
}

/** The budget of a node whose memory is not limited: no quota, and the bounds of `limits`. */
export const unlimitedBudget: MemoryBudget = memoryBudget({
  heapBytes: Number.POSITIVE_INFINITY,
  processBytes: Number.POSITIVE_INFINITY,
});
