// Keeps the connected node informed of a configuration's state, and responds to its probes.
import { limits } from '../../base/index.ts';
import type { Timer } from '../../io/interfaces/index.ts';
import type {
  ConfigQuery,
  ConfigState,
  ConfigVerdict,
  NativeReply,
  NativeRequest,
} from '../../protocol/native/index.ts';
import {
  type CallDeps,
  type Connection,
  type PendingRequest,
  retryDelayMs,
} from '../transport/index.ts';

type Reported = {
  /** The path or glob in the whole tree. */
  readonly path: string;
  readonly processId: string | undefined;
  readonly getState: () => ConfigState;
  /** Rejects if it cannot judge. */
  readonly respond: (query: ConfigQuery) => Promise<ConfigVerdict>;
};

/** The response to a confirmation usually carries a new state sooner. */
const reportDelayMs = 500;
/** The shortest delays are skipped, or every program would change its node several times during one election. */
const skippedRetryCount = 3;

export class ConfigReporter implements PendingRequest {
  readonly expectsPromptReply = false;
  readonly sizeBytes = 0;
  readonly #deps: Pick<CallDeps, 'clock' | 'connections' | 'prng'>;
  readonly #reported: Reported;
  readonly #id: string;
  #request: { readonly connection: Connection; readonly tag: number } | null = null;
  #isNodeStale = false;
  #openProbeCount = 0;
  #retryCount = 0;
  #timer: Timer | null = null;
  #reportTimer: Timer | null = null;
  #isStopped = false;

  constructor(deps: Pick<CallDeps, 'clock' | 'connections' | 'prng'>, reported: Reported) {
    this.#deps = deps;
    this.#reported = reported;
    const random = [0, 1].map(() => deps.prng.below(2 ** 30).toString(36)).join('-');
    this.#id = reported.processId === undefined ? random : `${reported.processId}.${random}`;
  }

  /** True while the client has a node that, as far as it knows, receives the cluster's changes. */
  get isInContact(): boolean {
    return this.#deps.connections.isConnected && !this.#isNodeStale;
  }

  start(): void {
    this.#timer?.cancel();
    if (!this.#isStopped) this.#deps.connections.submit(this);
  }

  stop(): void {
    this.#isStopped = true;
    this.#reportTimer?.cancel();
    this.#timer?.cancel();
    this.#deps.connections.withdraw(this);
    this.#request?.connection.abandonRequest(this.#request.tag);
    this.#request = null;
  }

  onStateChanged(): void {
    if (this.#request !== null)
      this.#reportTimer ??= this.#deps.clock.after(reportDelayMs, () => this.#report());
  }

  /** Sends the current state, with the verdict on a probe if there is one. */
  #report(probeId = 0, verdict: ConfigVerdict = { problem: null }): void {
    this.#reportTimer?.cancel();
    this.#reportTimer = null;
    if (this.#request === null) return;
    const { connection, tag } = this.#request;
    connection.sendWithoutReply({
      kind: 'reportConfig',
      tag,
      state: this.#reported.getState(),
      probeId,
      ...verdict,
    });
  }

  createRequest(tag: number, connection: Connection): NativeRequest {
    const { getState, path } = this.#reported;
    this.#request = { connection, tag };
    return { kind: 'followConfig', tag, id: this.#id, path, state: getState() };
  }

  onReply(reply: NativeReply): 'more' | 'done' {
    if (reply.kind === 'configProbe') void this.#respond(reply);
    else if (reply.kind === 'configNotice') this.#onNotice(reply.isStale);
    else {
      this.#request = null;
      this.#schedule(() => this.start());
      return 'done';
    }
    return 'more';
  }

  onConnectionLost(): void {
    this.#request = null;
    this.start();
  }

  onRefused(): void {
    if (!this.#deps.connections.isClosed) this.#schedule(() => this.start());
  }

  /** A client that only watches would stay for ever on a node that is cut off from the others. */
  #onNotice(isStale: boolean): void {
    this.#isNodeStale = isStale;
    this.#timer?.cancel();
    if (isStale) this.#schedule(() => this.#request?.connection.markUnhealthy());
    else this.#retryCount = 0;
  }

  #schedule(task: () => void): void {
    const { clock, prng } = this.#deps;
    const delayMs = retryDelayMs(skippedRetryCount + this.#retryCount++, prng, 'failure');
    this.#timer?.cancel();
    if (!this.#isStopped) this.#timer = clock.after(delayMs, task);
  }

  async #respond(probe: Extract<NativeReply, { readonly kind: 'configProbe' }>): Promise<void> {
    if (this.#openProbeCount >= limits.configProbesMax) return;
    const request = this.#request;
    this.#openProbeCount++;
    try {
      const verdict = await this.#reported.respond(probe);
      // The number of a probe means nothing to another node.
      if (this.#request === request) this.#report(probe.probeId, verdict);
    } catch {
      // The node reports the silence.
    } finally {
      this.#openProbeCount--;
    }
  }
}
