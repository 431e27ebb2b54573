import type {
  ClusterRecord,
  ClusterStatus,
  InstanceHealth,
  LastRun,
} from '../../src/agent/run-state/index.ts';

type QueueEntry = {
  readonly token: number;
  readonly host: string;
  readonly process: string;
  readonly sinceMs: number;
  endMs: number;
  /** The files that end with the entry's lease. */
  problem?: string | null;
  instance?: InstanceHealth | null;
};

/** The lock and the files of one run, in a cluster that is consistent whenever it responds. */
export class ClusterModel {
  /** Changes when the cluster is founded again or restored. */
  id = 1;
  isUp = true;
  last: LastRun | null = null;
  unkept: string | null = null;
  /** The revision of `last`. */
  revision = 0;
  queue: QueueEntry[] = [];
  #nextToken = 1;

  get record(): ClusterRecord {
    const { id, last, unkept } = this;
    return { lineage: `cluster ${id}`, note: last && `cluster ${id} ${last.id}`, last, unkept };
  }

  get status(): ClusterStatus {
    const [holder] = this.queue;
    return {
      queue: this.queue.map(({ host }) => host),
      instances: holder?.instance ? [holder.instance] : [],
      problem: holder?.problem ?? null,
    };
  }

  find(token: number | null): QueueEntry | undefined {
    return this.queue.find((entry) => entry.token === token);
  }

  join(host: string, process: string, nowMs: number, endMs: number): number {
    this.queue.push({ token: this.#nextToken, host, process, sinceMs: nowMs, endMs });
    return this.#nextToken++;
  }

  leave(token: number | null): void {
    this.queue = this.queue.filter((entry) => entry.token !== token);
  }

  write(run: LastRun | null): void {
    if (run?.id !== this.last?.id) this.unkept = null;
    this.last = run;
    this.revision++;
  }

  /** Leases do not expire while the cluster is down. */
  tick(nowMs: number, elapsedMs: number): void {
    if (!this.isUp) for (const entry of this.queue) entry.endMs += elapsedMs;
    else if (this.queue.some(({ endMs }) => endMs <= nowMs)) {
      this.queue = this.queue.filter(({ endMs }) => endMs > nowMs);
    }
  }

  /** Replaces the cluster with one that has this record. */
  replace(last: LastRun | null): void {
    this.id++;
    this.last = last;
    this.unkept = null;
    this.revision++;
    this.queue = [];
  }
}
