import { limits, type NodeId } from '../../base/index.ts';
import type { LifeName } from '../witness.ts';

type Machine = LifeName['on'];

/** The latest instance of a node that a peer has heard from, and the period of contact. */
type Heard = { readonly start: LifeName; readonly sinceMs: number; untilMs: number };

type Known = ReadonlyMap<NodeId, Readonly<Heard>>;

/** A node on an older copy of its data directory that has not yet participated. */
type Older = {
  readonly id: NodeId;
  readonly copiedMs: number;
  start: { readonly life: LifeName; readonly atMs: number } | null;
  /** The peers that it has exchanged messages with since that start. */
  readonly met: Set<NodeId>;
};

/**
 * A running node announces its progress every 10 s on a clock that may be slow, and peers persist
 * it together with their own announcement.
 */
const runsOnWithinMs = 25_000;

/**
 * A peer that stays connected to the original this long after a copy started knows that both are
 * alive. A connection that closes sooner may already have been dead.
 */
const staleLinkMs =
  (limits.peerQuietTimesMax + 1) * limits.peerQuietMs + 2 * limits.peerRedialMsMax;

/**
 * Determines which peers can detect that a node's data directory is an older copy: those that heard
 * from a later instance, or from the same instance long enough after the copy was taken. While all
 * of them are absent, the rollback is undetectable and the node's later promises are lost.
 */
export class Starts {
  readonly #now: () => number;
  readonly #savedWithinMs: (id: NodeId) => number;
  readonly #last = new Map<NodeId, LifeName>();
  /** For each node, what its data directory records about its peers. */
  readonly #known = new Map<NodeId, Map<NodeId, Heard>>();
  readonly #ended = new WeakSet<LifeName>();
  readonly #older = new Map<Machine, Older>();

  /**
   * @param savedWithinMs  the time after which a node has persisted that it heard from an instance.
   */
  constructor(now: () => number, savedWithinMs: (id: NodeId) => number) {
    this.#now = now;
    this.#savedWithinMs = savedWithinMs;
  }

  /** Returns what a copy of this node's data directory, taken now, would record about its peers. */
  knownTo(id: NodeId): Known {
    return new Map([...(this.#known.get(id) ?? [])].map(([of, heard]) => [of, { ...heard }]));
  }

  /** Restores the records that `knownTo` returned when the copy was taken. */
  putBack(id: NodeId, known: Known): void {
    this.#known.set(id, new Map([...known].map(([of, heard]) => [of, { ...heard }])));
  }

  /** Records that the machine holds the data directory of `id` as of `copiedMs`. */
  isOn(machine: Machine, id: NodeId, copiedMs: number): void {
    this.#older.set(machine, { id, copiedMs, start: null, met: new Set() });
  }

  /** Records that the node has continued on a copy on another machine since its last start. */
  movedFrom(machine: Machine, id: NodeId): void {
    this.isOn(machine, id, this.#last.get(id)?.openedMs ?? this.#now());
  }

  /**
   * An instance on an older copy sends no frames until it participates, so it does not yet count as
   * the latest.
   */
  started(life: LifeName): void {
    const older = this.#older.get(life.on);
    if (older?.id !== life.node) {
      this.#last.set(life.node, life);
      return;
    }
    older.start = { life, atMs: this.#now() };
    older.met.clear();
  }

  /** A frame of `from` reached `by`. */
  heard(by: NodeId, from: NodeId): void {
    const start = this.#last.get(from);
    if (start === undefined) return;
    const known = this.#known.get(by) ?? new Map<NodeId, Heard>();
    this.#known.set(by, known);
    const heard = known.get(from);
    if (heard?.start === start) heard.untilMs = this.#now();
    else known.set(from, { start, sinceMs: this.#now(), untilMs: this.#now() });
  }

  /** Records that this instance has received the start records of `peer`. */
  met(life: LifeName, peer: NodeId): void {
    const older = this.#older.get(life.on);
    if (older?.start?.life === life) older.met.add(peer);
  }

  ended(life: LifeName): void {
    this.#ended.add(life);
  }

  /** Returns true if the instance runs on an older copy and has not participated. */
  isOlder(life: LifeName): boolean {
    return this.#older.get(life.on)?.start?.life === life;
  }

  /**
   * Returns a peer that this instance has met and that can detect the rollback, or `null` if there
   * is none.
   */
  teller({ node, on }: LifeName): NodeId | null {
    const older = this.#older.get(on);
    for (const peer of older?.met ?? []) {
      const heard = this.#known.get(peer)?.get(node);
      if (older === undefined || heard === undefined) continue;
      const isSaved = heard.untilMs - heard.sinceMs > this.#savedWithinMs(peer);
      if (isSaved && this.#isTelling(heard, older)) return peer;
    }
    return null;
  }

  #isTelling({ start, untilMs }: Heard, older: Older): boolean {
    if (start.openedMs >= older.copiedMs) return true;
    const besideMs = untilMs - (older.start?.atMs ?? untilMs);
    return (
      (!this.#ended.has(start) && besideMs > staleLinkMs) ||
      untilMs - older.copiedMs > runsOnWithinMs
    );
  }

  /**
   * Returns true if the copy was taken during the previous instance. The node may then have
   * forgotten a vote in the current term.
   */
  isYoung({ node, on }: LifeName): boolean {
    return (this.#last.get(node)?.openedMs ?? 0) < (this.#older.get(on)?.copiedMs ?? 0);
  }

  /** Records that the copy is now the node's real data directory. */
  takesPart({ node, on }: LifeName): void {
    const start = this.#older.get(on)?.start ?? null;
    if (start !== null) this.#last.set(node, start.life);
    this.#older.delete(on);
  }
}
