import { decodeUtf8, limits, utf8 } from '../../../base/index.ts';
import { replicaFile, replicasDirectory } from '../../../core/paths/index.ts';
import { type Command, fileAt } from '../../../core/tree/index.ts';
import type { Clock, Logger, Timer } from '../../../io/interfaces/index.ts';
import { readReplicaRecords } from '../../api/rpc/index.ts';
import type { NodeHandle } from '../../node/index.ts';

export type ReplicaRecorderDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly address: string;
};

const checkMs = 1000;
/** A rejected write consumes a revision, so it is not repeated sooner. */
const retryAfterRejectionMs = 60_000;

/**
 * Maintains the file /ctl/replicas/ID, which contains this replica's address. Only a clean stop
 * deletes it, so the cluster can name a replica that has lost its connection and may still serve.
 */
export class ReplicaRecorder {
  readonly #deps: ReplicaRecorderDeps;
  #timer: Timer | null = null;
  #attempt: Promise<void> = Promise.resolve();
  #isStopped = false;
  /**
   * After the first success the recorder only replaces a missing file. Otherwise two replicas with
   * the same address or id would overwrite each other for ever.
   */
  #hasRecorded = false;
  #hasWarned = false;

  constructor(deps: ReplicaRecorderDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#attempt = this.#update().then((delayMs) => {
      if (!this.#isStopped) this.#timer = this.#deps.clock.after(delayMs, () => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Stops, and deletes the record if the cluster responds in time. */
  async withdraw(): Promise<void> {
    const { clock, logger, node } = this.#deps;
    this.stop();
    const path = replicaFile(node.id);
    const isDeleted =
      this.#hasLeader &&
      (await new Promise<boolean>((resolve) => {
        const timer = clock.after(limits.replicaWithdrawMs, () => resolve(false));
        void this.#attempt
          .then(() => this.#propose({ kind: 'delete', path, guard: -1 }))
          .then((outcome) => {
            timer.cancel();
            resolve(outcome === 'applied');
          });
      }));
    if (isDeleted || !this.#isInTree) return;
    logger.info(
      { path },
      'the cluster has not confirmed that this replica stops, so `doozer status` may name it until it returns or you delete this file',
    );
  }

  get #hasLeader(): boolean {
    return this.#deps.node.status().raft.leader !== null;
  }

  get #isInTree(): boolean {
    const { node } = this.#deps;
    return node.isServing() && fileAt(node.view(), replicaFile(node.id)) !== null;
  }

  /** Resolves with the delay before the next attempt. */
  async #update(): Promise<number> {
    const { node } = this.#deps;
    if (!this.#hasLeader || (this.#hasRecorded && this.#isInTree)) return checkMs;
    // A replica that is catching up may see a record that has been deleted, or miss an obsolete one.
    const isCurrent = await new Promise<boolean>((resolve) =>
      node.read({ onReady: () => resolve(true), onFailed: () => resolve(false) }),
    );
    if (!isCurrent || this.#isStopped) return checkMs;
    const commands = this.#planCommands();
    if (typeof commands === 'string') return this.#warnOnce(commands);
    for (const command of commands) {
      const outcome = await this.#propose(command);
      if (outcome === 'failed' || this.#isStopped) return checkMs;
      if (outcome === 'rejected') return this.#warnOnce('the cluster rejects the write');
    }
    this.#hasRecorded = true;
    return checkMs;
  }

  /** Returns the writes that bring the records up to date, or the reason why there can be none. */
  #planCommands(): Command[] | string {
    const { address, node } = this.#deps;
    const view = node.view();
    if (fileAt(view, replicasDirectory) !== null) return `${replicasDirectory} is a file; move it`;
    const path = replicaFile(node.id);
    const own = fileAt(view, path);
    const { isFull, records } = readReplicaRecords(view);
    // A replica that starts with an empty data directory has a new id.
    const commands = records
      .filter((one) => !this.#hasRecorded && one.address === address && one.id !== node.id)
      .map(({ id }): Command => ({ kind: 'delete', path: replicaFile(id), guard: -1 }));
    if (own !== null && decodeUtf8(own.body) === address) return commands;
    if (isFull && own === null && commands.length === 0)
      return `${replicasDirectory} has ${limits.replicaRecordsMax} files, which is the limit; delete those of replicas that no longer exist`;
    return [...commands, { kind: 'set', path, body: utf8(address), guard: -1 }];
  }

  #warnOnce(reason: string): number {
    if (!this.#hasWarned) {
      this.#deps.logger.error(
        { why: reason },
        'cannot record this replica, so `doozer status` will not name it if it loses its connection',
      );
    }
    this.#hasWarned = true;
    return retryAfterRejectionMs;
  }

  #propose(command: Command): Promise<'applied' | 'rejected' | 'failed'> {
    return new Promise((resolve) =>
      this.#deps.node.propose({
        command,
        waiter: {
          onApplied: ({ kind }) => resolve(kind === 'refused' ? 'rejected' : 'applied'),
          onFailed: () => resolve('failed'),
        },
      }),
    );
  }
}
