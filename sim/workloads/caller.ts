// Clients that manage their own sessions and call nodes directly. Unlike the library, they repeat
// requests on other nodes, late, after acknowledging the reply, and outside their window. Each has
// its own identity and tries to revoke other clients' leases.
import {
  formatChangeId,
  type LeaseId,
  type SessionId,
  unstatedPurpose,
} from '../../src/base/index.ts';
import type { Command, InSession, Reply } from '../../src/core/tree/index.ts';
import type { ClientRequest, ClientResponse } from '../history.ts';
import type { Machine } from '../machine.ts';
import { replyToResponse, requestToCommand } from './commands.ts';
import type { Task } from './tasks.ts';
import type { Workload } from './workload.ts';

/** The result of one attempt, or `null` if there was no response. */
type AttemptResult = { readonly reply: Reply } | { readonly effect: 'none' | 'unknown' } | null;

type CallerSession = {
  readonly id: SessionId;
  readonly replyWindow: number;
  nextSeq: number;
  readonly pendingSeqs: Set<number>;
  /** Request numbers already used for another request. */
  readonly outOfWindowSeqs: Set<number>;
};

/** The maximum number of attempts per request. */
const attemptsMax = 40;

export async function runCallerTasks(
  workload: Workload,
  sessionLengthMs: number,
  tasks: Iterable<Task>,
): Promise<void> {
  const { requester, process } = workload;
  const caller = new DirectCaller(workload, sessionLengthMs);
  const open = new Set<Promise<void>>();
  for (const task of tasks) {
    await process.sleep(task.delayBeforeMs);
    const request = requester.buildRequest(task);
    const command = requestToCommand(request);
    if (command === null) continue;
    const operation = requester.recordRequest(request);
    const waitMaxMs = task.waitMaxMs ?? 20_000;
    const done = caller.perform(request, command, waitMaxMs).then((response) => {
      requester.recordResponse(operation, response);
      open.delete(done);
    });
    open.add(done);
    const isAlone = request.kind !== 'count' && request.kind !== 'create';
    if (isAlone || task.randomChoice % 3 > 0) await done;
    if (task.randomChoice % 16 === 0) caller.sendBeyondWindow();
    if (task.randomChoice % 16 === 8) caller.revokeForeignLease(task.randomChoice);
  }
  await Promise.all(open);
}

class DirectCaller {
  readonly #workload: Workload;
  readonly #sessionLengthMs: number;
  #session: CallerSession | null = null;

  constructor(workload: Workload, sessionLengthMs: number) {
    this.#workload = workload;
    this.#sessionLengthMs = sessionLengthMs;
  }

  async perform(
    request: ClientRequest,
    command: Command,
    waitMaxMs: number,
  ): Promise<ClientResponse> {
    const { process, prng, requester } = this.#workload;
    const endMs = process.now() + waitMaxMs;
    const startMs = requester.history.nowMs;
    for (;;) {
      const session = await this.#ensureSession(endMs);
      if (session === null) return { kind: 'refused', code: 'ERR_NO_LEADER' };
      const seq = await this.#nextSeq(session);
      const answer = await this.#retryUntilAnswered(session, seq, command, endMs);
      session.pendingSeqs.delete(seq);
      if (answer === null) return { kind: 'unknown', code: 'ERR_CANCELLED' };
      const { reply, isFirstDelivery } = answer;
      if (reply.kind === 'refused' && reply.code === 'ERR_SESSION_LOST') {
        if (this.#session === session) this.#session = null;
        if (!isFirstDelivery) return { kind: 'unknown', code: 'ERR_SESSION_LOST' };
        continue;
      }
      if (prng.below(6) === 0) this.#sendLateDuplicate(session, seq, command);
      return this.#toResponse(request, reply, startMs);
    }
  }

  /**
   * Sends a request whose sequence number is beyond the window that the session accepts. It must
   * have no effect, unless the window has advanced by the time it arrives.
   */
  sendBeyondWindow(): void {
    const { requester, prng } = this.#workload;
    const session = this.#session;
    if (session === null) return;
    const seq = this.#ackedBelow(session) + session.replyWindow + prng.below(3);
    session.outOfWindowSeqs.add(seq);
    const operation = requester.recordRequest({ kind: 'nop' });
    const inSession = { session: session.id, seq, ackedBelow: this.#ackedBelow(session) };
    void this.#send({ kind: 'nop' }, inSession).then((answer) => {
      if (answer === null || !('reply' in answer)) return;
      const { reply } = answer;
      if (reply.kind === 'refused')
        requester.recordResponse(operation, { kind: 'refused', code: reply.code });
    });
  }

  /** Tries to revoke another client's lease, which must be invisible to this client. */
  revokeForeignLease(choice: number): void {
    const { requester } = this.#workload;
    const others = [...requester.history.holdersByLease.values()].filter(
      ({ workload }) => workload !== requester.name,
    );
    const lease = others[choice % others.length]?.lease;
    if (lease === undefined) return;
    // Not recorded in the history, because the command checker verifies its effect.
    void this.#send({ kind: 'revoke', lease: lease as LeaseId }, null);
  }

  /** Keeps a lease alive until it ends or the client exits. */
  keepLeaseAlive(
    lease: LeaseId,
    lengthMs: number,
    answered: (sentMs: number, holdsMs: number) => void,
  ): void {
    const { process, cluster, requester, prng } = this.#workload;
    // One lease in three is renewed so late that it may just have expired.
    const everyMs = lengthMs * (prng.below(3) === 0 ? 0.9 + prng.below(25) / 100 : 0.25);
    const renewLoop = async (): Promise<void> => {
      for (let isAlive = true; isAlive && !cluster.haveFaultsStopped;) {
        await process.sleep(everyMs);
        const sentMs = requester.history.nowMs;
        const leftMs = await this.#sendOneKeepAlive(lease, lengthMs / 3);
        if (leftMs === 0) isAlive = false;
        else if (leftMs !== null) answered(sentMs, leftMs);
      }
    };
    void renewLoop();
  }

  #ackedBelow({ pendingSeqs, nextSeq }: CallerSession): number {
    return Math.min(nextSeq, ...pendingSeqs);
  }

  /**
   * Returns the session, opening one if necessary. Returns `null` if that does not succeed by
   * `endMs`.
   */
  async #ensureSession(endMs: number): Promise<CallerSession | null> {
    const { process, prng } = this.#workload;
    const lengthMs = this.#sessionLengthMs;
    while (this.#session === null) {
      const replyWindow = 2 + prng.below(8);
      const answer = await this.#send({ kind: 'grant', lengthMs, window: replyWindow }, null);
      if (answer !== null && 'reply' in answer && answer.reply.kind === 'granted') {
        const { lease } = answer.reply;
        this.#session ??= {
          id: lease as number as SessionId,
          replyWindow,
          nextSeq: 1,
          pendingSeqs: new Set(),
          outOfWindowSeqs: new Set(),
        };
        this.keepLeaseAlive(lease, lengthMs, () => {});
      } else if (process.now() >= endMs) {
        return null;
      } else {
        await process.sleep(20 + prng.below(100));
      }
    }
    return this.#session;
  }

  /** Returns the next unused request number, once it fits in the window. */
  async #nextSeq(session: CallerSession): Promise<number> {
    for (;;) {
      while (session.outOfWindowSeqs.has(session.nextSeq)) session.nextSeq++;
      if (session.nextSeq < this.#ackedBelow(session) + session.replyWindow) break;
      await this.#workload.process.sleep(10);
    }
    const seq = session.nextSeq++;
    session.pendingSeqs.add(seq);
    return seq;
  }

  async #retryUntilAnswered(
    session: CallerSession,
    seq: number,
    command: Command,
    endMs: number,
  ): Promise<{ readonly reply: Reply; readonly isFirstDelivery: boolean } | null> {
    const { process, prng } = this.#workload;
    let isFirstDelivery = true;
    for (let attempt = 0; attempt < attemptsMax && process.now() < endMs; attempt++) {
      const ackedBelow = this.#ackedBelow(session);
      const answer = await this.#send(command, { session: session.id, seq, ackedBelow });
      if (answer !== null && 'reply' in answer) return { reply: answer.reply, isFirstDelivery };
      // An effect of 'none' applies only to this attempt.
      if (answer === null || answer.effect === 'unknown') isFirstDelivery = false;
      await process.sleep(prng.below(80));
    }
    return null;
  }

  /**
   * Sends a late duplicate of a request whose reply the client has already received and
   * acknowledged.
   */
  #sendLateDuplicate(session: CallerSession, seq: number, command: Command): void {
    const { process, prng } = this.#workload;
    const ackedBelow = this.#ackedBelow(session);
    const old = prng.below(2) === 0 ? Math.min(seq, ackedBelow) : ackedBelow;
    process.after(prng.below(1500), () => {
      void this.#send(command, { session: session.id, seq, ackedBelow: old });
    });
  }

  /** Sends one attempt to a random machine. */
  #send(command: Command, inSession: InSession | null): Promise<AttemptResult> {
    return this.#simulateRoundTrip<AttemptResult>(
      150 + this.#workload.prng.below(1200),
      (machine, answer) => {
        machine.callNode((node) => {
          const waiter = {
            onApplied: (reply: Reply) => answer({ reply }),
            onFailed: ({ effect }: { readonly effect: 'none' | 'unknown' }) => answer({ effect }),
          };
          const author = { name: this.#workload.requester.name, address: 'n9' };
          const purpose = { ...unstatedPurpose, message: author.name };
          const changeTag = { tag: formatChangeId(0, inSession?.seq ?? 0), purpose };
          node.propose({ command, waiter, inSession: inSession ?? undefined, author, changeTag });
        });
      },
    );
  }

  #sendOneKeepAlive(lease: LeaseId, waitMaxMs: number): Promise<number | null> {
    return this.#simulateRoundTrip<number | null>(waitMaxMs, (machine, answer) => {
      machine.callNode((node) => {
        node.keepAlive([lease], true, {
          onRemainingMs: ([leftMs]) => answer(leftMs ?? null),
          onFailed: () => answer(null),
        });
      });
    });
  }

  /** Simulates a round trip in which either direction may be slow or lost. */
  #simulateRoundTrip<T>(
    waitMaxMs: number,
    ask: (machine: Machine, answer: (what: T) => void) => void,
  ): Promise<T | null> {
    const { cluster, prng, process } = this.#workload;
    const { machines } = cluster;
    const machine = machines[prng.below(machines.length)];
    if (machine === undefined) throw new TypeError('the cluster has no machines');
    const [requestMs, responseMs] = [this.#drawDelayMs(), this.#drawDelayMs()];
    return new Promise((resolve) => {
      const timer = process.after(waitMaxMs, () => resolve(null));
      if (requestMs === null) return;
      process.after(requestMs, () => {
        ask(machine, (what) => {
          if (responseMs === null) return;
          process.after(responseMs, () => {
            timer.cancel();
            resolve(what);
          });
        });
      });
    });
  }

  #drawDelayMs(): number | null {
    const { below } = this.#workload.prng;
    if (below(20) === 0) return null;
    return below(12) === 0 ? below(1000) : 0.2 + below(30) / 10;
  }

  #toResponse(request: ClientRequest, reply: Reply, startMs: number): ClientResponse {
    if (reply.kind === 'granted' && request.kind === 'grant') {
      this.#onGranted(request, reply.lease, startMs);
    }
    return replyToResponse(request, reply);
  }

  #onGranted(
    { lengthMs, keep = false }: ClientRequest & { kind: 'grant' },
    id: LeaseId,
    atMs: number,
  ): void {
    const { history, name: workload } = this.#workload.requester;
    let sign = { sentAtMs: atMs, validForMs: lengthMs };
    history.holdersByLease.set(id, {
      workload,
      lease: id,
      lengthMs,
      grantedAtMs: history.nowMs,
      getLastRenewal: () => sign,
    });
    if (!keep) return;
    this.keepLeaseAlive(id, lengthMs, (sentAtMs, validForMs) => {
      if (sentAtMs + validForMs > sign.sentAtMs + sign.validForMs) sign = { sentAtMs, validForMs };
    });
  }
}
