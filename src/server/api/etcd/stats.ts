import { Histogram } from '../../../base/index.ts';
import type { EtcdError, Method } from '../../../protocol/etcd/index.ts';

/** The default buckets of Prometheus, which etcd uses for calls. */
const callSecondsBounds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export class MethodStats {
  startedCount = 0;
  /** Indexed by gRPC status code, with holes for those that have not occurred. */
  readonly endedCountByCode: number[] = [0];
  readonly durationSeconds = new Histogram(callSecondsBounds);

  get openCount(): number {
    return this.startedCount - this.durationSeconds.count;
  }

  recordEnd(error: EtcdError | null, elapsedMs: number): void {
    const code = error?.code ?? 0;
    this.endedCountByCode[code] = (this.endedCountByCode[code] ?? 0) + 1;
    this.durationSeconds.observe(elapsedMs / 1000);
  }
}

/** Counters for metrics. Counting a call allocates nothing. */
export class EtcdStats {
  /** The methods that have been called. */
  readonly byMethod = new Map<Method, MethodStats>();
  watchCount = 0;
  sentEventCount = 0;

  recordStart(method: Method): MethodStats {
    let stats = this.byMethod.get(method);
    if (stats === undefined) {
      stats = new MethodStats();
      this.byMethod.set(method, stats);
    }
    stats.startedCount += 1;
    return stats;
  }

  recordRejection(method: Method, error: EtcdError): void {
    this.recordStart(method).recordEnd(error, 0);
  }
}
