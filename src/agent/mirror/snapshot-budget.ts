import { tmpdir } from 'node:os';
import { backoffMs, formatByteSize, limits } from '../../base/index.ts';
import { MirrorError } from './errors.ts';

const firstDelayMs = 2000;
const delayMsMax = 5 * 60_000;

/** Limits the snapshots that a command takes from etcd without the mirror becoming current. */
export class SnapshotBudget {
  #downloadCount = 0;
  #loadCount = 0;
  #lastDownloadMs = 0;

  /** The time to wait before an attempt that may download another snapshot. */
  get delayMs(): number {
    const excess = this.#downloadCount - limits.etcdMirrorLoadsMax;
    if (excess < 0) return 0;
    const intervalMs = backoffMs(excess, firstDelayMs, delayMsMax);
    return Math.max(0, this.#lastDownloadMs + intervalMs - performance.now());
  }

  countDownload(): void {
    this.#downloadCount++;
    this.#lastDownloadMs = performance.now();
  }

  countLoad(): void {
    this.#loadCount++;
  }

  /** @throws MirrorError if the earlier loads show that another would not help. */
  checkLoad(): void {
    if (this.#loadCount < limits.etcdMirrorLoadsMax) return;
    throw new MirrorError(
      `the mirror has loaded ${this.#loadCount} snapshots in a row, and lost etcd's later changes each time; let etcd keep its history for longer (--auto-compaction-retention, or --etcd-compaction-interval of kube-apiserver), check the connection to etcd and that ${tmpdir()} has room for up to ${formatByteSize(limits.etcdMirrorQueueBytesMax)} of changes, and start the command again`,
    );
  }

  reset(): void {
    [this.#downloadCount, this.#loadCount] = [0, 0];
  }
}
