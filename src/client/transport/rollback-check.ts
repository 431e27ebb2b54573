import { ClusterError } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import { Call } from './call.ts';
import type { Requests } from './requests.ts';
import { isRetryable } from './temporary-errors.ts';

const retryDelayMs = 100;

/**
 * Detects a cluster that has lost revisions which this client has seen, as when the data directories
 * of a majority are reverted to copies. That starts no new epoch, so a watch would wait for the lost
 * revisions to be reused, and skip their new events.
 */
export class RollbackCheck {
  readonly #requests: Requests;
  readonly #onRollback: (error: ClusterError) => void;
  #isRunning = false;

  constructor(requests: Requests, onRollback: (error: ClusterError) => void) {
    this.#requests = requests;
    this.#onRollback = onRollback;
  }

  readonly onConnected = (): void => {
    if (!this.#isRunning) void this.#run();
  };

  /** A node that is still joining reports revision 0. */
  get #isNodeBehind(): boolean {
    const { welcomeRevision } = this.#requests.deps.connections;
    return welcomeRevision > 0 && welcomeRevision < this.#requests.highestSeenRevision;
  }

  async #run(): Promise<void> {
    const { defaultTimeoutMs: timeoutMs, deps } = this.#requests;
    const { clock, connections } = deps;
    this.#isRunning = true;
    while (connections.isConnected && this.#isNodeBehind) {
      const seen = this.#requests.highestSeenRevision;
      try {
        // Most nodes that are behind only lag, which a linearizable read rules out.
        const call = new Call(deps, { errorPrefix: '', request: { kind: 'rev' }, timeoutMs });
        const { revision } = await call.start();
        if (revision < seen) this.#report(seen, revision);
        break;
      } catch (error) {
        if (!isRetryable(error)) break;
        await pause(clock, retryDelayMs);
      }
    }
    this.#isRunning = false;
  }

  #report(seen: number, revision: number): void {
    const message = `The cluster went back from revision ${seen} to ${revision}, as when its data directories are replaced with older copies; the writes in between are lost`;
    const error = Object.assign(new ClusterError('ERR_COMPACTED', message), {
      oldestRevision: revision,
    });
    this.#requests.resetRevision(revision, error);
    this.#onRollback(error);
  }
}
