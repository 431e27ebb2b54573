// Clients that manage their own sessions and call nodes directly. Unlike the library, they repeat
// requests on other nodes, late, after acknowledging the reply, and outside their window. Each has
// its own identity and tries to revoke other clients' leases.
import type { LeaseId, SessionId } from '../../base/index.ts';
import type { Command, InSession, Reply } from '../../core/tree/index.ts';
import type { Asked, Told } from '../history.ts';
import type { Machine } from '../machine.ts';
import { commandOf, toldBy } from './commands.ts';
import type { Task } from './tasks.ts';
import type { Workload } from './workload.ts';

/** The result of one attempt, or `null` if there was no response. */
type Answer = { readonly reply: Reply } | { readonly effect: 'none' | 'unknown' } | null;

type Session = {
  readonly id: SessionId;
  readonly window: number;
  next: number;
  readonly open: Set<number>;
  /** Request numbers already used for another request. */
  readonly spent: Set<number>;
};

/** The maximum number of attempts per request. */
const copiesMax = 40;

export async function runCallerTasks(
  workload: Workload,
  sessionLengthMs: number,
  tasks: Iterable<Task>,
): Promise<void> {
  const { requester, process } = workload;
  const caller = new Caller(workload, sessionLengthMs);
  const open = new Set<Promise<void>>();
  for (const task of tasks) {
    await process.sleep(task.pauseMs);
    const asked = requester.request(task);
    const command = commandOf(asked);
    if (command === null) continue;
    const operation = requester.began(asked);
    const patienceMs = task.patienceMs ?? 20_000;
    const done = caller.perform(asked, command, patienceMs).then((told) => {
      requester.ended(operation, told);
      open.delete(done);
    });
    open.add(done);
    const isAlone = asked.kind !== 'count' && asked.kind !== 'create';
    if (isAlone || task.choice % 3 > 0) await done;
    if (task.choice % 16 === 0) caller.reachBeyond();
    if (task.choice % 16 === 8) caller.trespass(task.choice);
  }
  await Promise.all(open);
}

class Caller {
  readonly #workload: Workload;
  readonly #sessionLengthMs: number;
  #session: Session | null = null;

  constructor(workload: Workload, sessionLengthMs: number) {
    this.#workload = workload;
    this.#sessionLengthMs = sessionLengthMs;
  }

  async perform(asked: Asked, command: Command, patienceMs: number): Promise<Told> {
    const { process, chance, requester } = this.#workload;
    const endMs = process.now() + patienceMs;
    const beganMs = requester.history.nowMs;
    for (;;) {
      const session = await this.#entered(endMs);
      if (session === null) return { kind: 'refused', code: 'ERR_NO_LEADER' };
      const seq = await this.#take(session);
      const answer = await this.#untilAnswered(session, seq, command, endMs);
      session.open.delete(seq);
      if (answer === null) return { kind: 'unknown', code: 'ERR_CANCELLED' };
      const { reply, isFirst } = answer;
      if (reply.kind === 'refused' && reply.code === 'ERR_SESSION_LOST') {
        if (this.#session === session) this.#session = null;
        if (!isFirst) return { kind: 'unknown', code: 'ERR_SESSION_LOST' };
        continue;
      }
      if (chance.below(6) === 0) this.#repeatLate(session, seq, command);
      return this.#told(asked, reply, beganMs);
    }
  }

  /**
   * Sends a request number beyond the session's window. It must have no effect, unless the window
   * has advanced by the time it arrives.
   */
  reachBeyond(): void {
    const { requester, chance } = this.#workload;
    const session = this.#session;
    if (session === null) return;
    const seq = this.#ackedBelow(session) + session.window + chance.below(3);
    session.spent.add(seq);
    const operation = requester.began({ kind: 'nop' });
    const inSession = { session: session.id, seq, ackedBelow: this.#ackedBelow(session) };
    void this.#send({ kind: 'nop' }, inSession).then((answer) => {
      if (answer === null || !('reply' in answer)) return;
      const { reply } = answer;
      if (reply.kind === 'refused')
        requester.ended(operation, { kind: 'refused', code: reply.code });
    });
  }

  /** Tries to revoke another client's lease, which must be invisible to this client. */
  trespass(choice: number): void {
    const { requester } = this.#workload;
    const others = [...requester.history.holders.values()].filter(
      ({ workload }) => workload !== requester.name,
    );
    const lease = others[choice % others.length]?.lease;
    if (lease === undefined) return;
    // Not recorded in the history, because the command checker verifies its effect.
    void this.#send({ kind: 'revoke', lease: lease as LeaseId }, null);
  }

  /** Keeps a lease alive until it ends or the client exits. */
  keep(
    lease: LeaseId,
    lengthMs: number,
    answered: (sentMs: number, holdsMs: number) => void,
  ): void {
    const { process, cluster, requester, chance } = this.#workload;
    // One lease in three is renewed so late that it may just have expired.
    const everyMs = lengthMs * (chance.below(3) === 0 ? 0.9 + chance.below(25) / 100 : 0.25);
    const again = async (): Promise<void> => {
      for (let isThere = true; isThere && !cluster.calm; ) {
        await process.sleep(everyMs);
        const sentMs = requester.history.nowMs;
        const leftMs = await this.#keepAlive(lease, lengthMs / 3);
        if (leftMs === 0) isThere = false;
        else if (leftMs !== null) answered(sentMs, leftMs);
      }
    };
    void again();
  }

  #ackedBelow({ open, next }: Session): number {
    return Math.min(next, ...open);
  }

  /**
   * Returns the session, opening one if necessary. Returns `null` if that does not succeed by
   * `endMs`.
   */
  async #entered(endMs: number): Promise<Session | null> {
    const { process, chance } = this.#workload;
    const lengthMs = this.#sessionLengthMs;
    while (this.#session === null) {
      const window = 2 + chance.below(8);
      const answer = await this.#send({ kind: 'grant', lengthMs, window }, null);
      if (answer !== null && 'reply' in answer && answer.reply.kind === 'granted') {
        const { lease } = answer.reply;
        this.#session ??= {
          id: lease as number as SessionId,
          window,
          next: 1,
          open: new Set(),
          spent: new Set(),
        };
        this.keep(lease, lengthMs, () => {});
      } else if (process.now() >= endMs) {
        return null;
      } else {
        await process.sleep(20 + chance.below(100));
      }
    }
    return this.#session;
  }

  /** Returns the next unused request number, once it fits in the window. */
  async #take(session: Session): Promise<number> {
    for (;;) {
      while (session.spent.has(session.next)) session.next++;
      if (session.next < this.#ackedBelow(session) + session.window) break;
      await this.#workload.process.sleep(10);
    }
    const seq = session.next++;
    session.open.add(seq);
    return seq;
  }

  async #untilAnswered(
    session: Session,
    seq: number,
    command: Command,
    endMs: number,
  ): Promise<{ readonly reply: Reply; readonly isFirst: boolean } | null> {
    const { process, chance } = this.#workload;
    let isFirst = true;
    for (let copy = 0; copy < copiesMax && process.now() < endMs; copy++) {
      const ackedBelow = this.#ackedBelow(session);
      const answer = await this.#send(command, { session: session.id, seq, ackedBelow });
      if (answer !== null && 'reply' in answer) return { reply: answer.reply, isFirst };
      // An effect of 'none' applies only to this attempt.
      if (answer === null || answer.effect === 'unknown') isFirst = false;
      await process.sleep(chance.below(80));
    }
    return null;
  }

  /**
   * Sends a late duplicate of a request whose reply the client has already received and
   * acknowledged.
   */
  #repeatLate(session: Session, seq: number, command: Command): void {
    const { process, chance } = this.#workload;
    const ackedBelow = this.#ackedBelow(session);
    const old = chance.below(2) === 0 ? Math.min(seq, ackedBelow) : ackedBelow;
    process.after(chance.below(1500), () => {
      void this.#send(command, { session: session.id, seq, ackedBelow: old });
    });
  }

  /** Sends one attempt to a random machine. */
  #send(command: Command, inSession: InSession | null): Promise<Answer> {
    return this.#exchange<Answer>(150 + this.#workload.chance.below(1200), (machine, answer) => {
      machine.ask((node) => {
        const waiter = {
          applied: (reply: Reply) => answer({ reply }),
          failed: ({ effect }: { readonly effect: 'none' | 'unknown' }) => answer({ effect }),
        };
        const author = { name: this.#workload.requester.name, address: 'n9' };
        node.propose(command, waiter, inSession ?? undefined, author);
      });
    });
  }

  #keepAlive(lease: LeaseId, patienceMs: number): Promise<number | null> {
    return this.#exchange<number | null>(patienceMs, (machine, answer) => {
      machine.ask((node) => {
        node.keepAlive([lease], true, {
          left: ([leftMs]) => answer(leftMs ?? null),
          failed: () => answer(null),
        });
      });
    });
  }

  /** Simulates a round trip in which either direction may be slow or lost. */
  #exchange<T>(
    patienceMs: number,
    ask: (machine: Machine, answer: (what: T) => void) => void,
  ): Promise<T | null> {
    const { cluster, chance, process } = this.#workload;
    const { machines } = cluster;
    const machine = machines[chance.below(machines.length)];
    if (machine === undefined) throw new TypeError('the cluster has no machines');
    const [there, back] = [this.#delayMs(), this.#delayMs()];
    return new Promise((resolve) => {
      const timer = process.after(patienceMs, () => resolve(null));
      if (there === null) return;
      process.after(there, () => {
        ask(machine, (what) => {
          if (back === null) return;
          process.after(back, () => {
            timer.cancel();
            resolve(what);
          });
        });
      });
    });
  }

  #delayMs(): number | null {
    const { below } = this.#workload.chance;
    if (below(20) === 0) return null;
    return below(12) === 0 ? below(1000) : 0.2 + below(30) / 10;
  }

  #told(asked: Asked, reply: Reply, beganMs: number): Told {
    if (reply.kind === 'granted' && asked.kind === 'grant') {
      this.#granted(asked, reply.lease, beganMs);
    }
    return toldBy(asked, reply);
  }

  #granted({ lengthMs, keep = false }: Asked & { kind: 'grant' }, id: LeaseId, atMs: number): void {
    const { history, name: workload } = this.#workload.requester;
    let sign = { sentMs: atMs, holdsMs: lengthMs };
    history.holders.set(id, {
      workload,
      lease: id,
      lengthMs,
      grantedMs: history.nowMs,
      sign: () => sign,
    });
    if (!keep) return;
    this.keep(id, lengthMs, (sentMs, holdsMs) => {
      if (sentMs + holdsMs > sign.sentMs + sign.holdsMs) sign = { sentMs, holdsMs };
    });
  }
}
