import { limits } from '../../../base/index.ts';
import type { TimelineEntry } from './messages.ts';

/** The cluster state whose changes the timeline records. */
export type ClusterObservation = {
  /** This node's id. */
  readonly self: string;
  /** False while the node may still be applying entries from before its start. */
  readonly isCurrent: boolean;
  /** Whether each member responds, for those that this node expects to hear from. */
  readonly isReachableById: ReadonlyMap<string, boolean>;
  readonly leader: string | null;
  readonly term: number;
  /** Keyed by node id. */
  readonly members: ReadonlyMap<
    string,
    { readonly part: 'voter' | 'spare' | 'parked'; readonly address: string }
  >;
  /** The node id in each slot, or an empty string for an empty slot. */
  readonly holderBySlot: ReadonlyMap<string, string>;
  readonly alarms: readonly string[];
};

type RecordedEntry = Omit<TimelineEntry, 'agoMs'> & { readonly atMs: number };

/** Records cluster events as this node sees them, by comparing consecutive states. */
export class Timeline {
  readonly #startedAtMs: number;
  readonly #entries: RecordedEntry[] = [];
  #lastObservation: ClusterObservation | null = null;
  #sequence = 0;
  #hasBeenCurrent = false;
  /** The last leader that this node knew. */
  #reign: { readonly leader: string; readonly term: number } | null = null;
  /** When this node ceased to know a leader, if it has not recorded the end of `#reign` yet. */
  #leaderLostAtMs: number | null = null;
  /** The members whose loss was recorded, and whose return was not. */
  readonly #lostIds = new Set<string>();

  constructor(nowMs: number) {
    this.#startedAtMs = nowMs;
  }

  /** Compares `observation` with the previous state, and returns true if that added an entry. */
  observe(observation: ClusterObservation, nowMs: number): boolean {
    const before = this.#lastObservation;
    const count = this.#sequence;
    this.#lastObservation = observation;
    const wasCurrent = this.#hasBeenCurrent;
    this.#hasBeenCurrent ||= observation.isCurrent;
    this.#diffLeader(observation, nowMs);
    if (before === null) return this.#sequence > count;
    // A starting node replays old changes, whose time it does not know.
    if (wasCurrent) {
      this.#diffContacts(before, observation, nowMs);
      this.#diffMembers(before, observation, nowMs);
      this.#diffSlots(before, observation, nowMs);
    }
    for (const name of observation.alarms) {
      if (!before.alarms.includes(name)) this.#record('alarm', `alarm ${name} raised`, nowMs);
    }
    for (const name of before.alarms) {
      if (!observation.alarms.includes(name)) this.#record('alarm', `alarm ${name} cleared`, nowMs);
    }
    return this.#sequence > count;
  }

  entries(nowMs: number): readonly TimelineEntry[] {
    return this.#entries.map(({ atMs, ...entry }) => ({
      ...entry,
      agoMs: Math.round(nowMs - atMs),
    }));
  }

  getRecordingDurationMs(nowMs: number): number {
    return Math.round(nowMs - this.#startedAtMs);
  }

  #diffLeader(observation: ClusterObservation, nowMs: number): void {
    const { leader, self, term } = observation;
    const reign = this.#reign;
    if (leader === null && reign !== null) this.#leaderLostAtMs ??= nowMs;
    const lostAtMs = this.#leaderLostAtMs;
    // Within a term, a follower that knows no leader may only have lost contact. A later term proves the loss.
    if (reign !== null && lostAtMs !== null && (reign.leader === self || term > reign.term)) {
      this.#reign = null;
      this.#leaderLostAtMs = null;
      this.#record(
        'leader',
        `${formatMember(observation, reign.leader)} is no longer the leader`,
        lostAtMs,
      );
    }
    if (leader === null) return;
    this.#leaderLostAtMs = null;
    if (this.#reign?.leader === leader && this.#reign.term === term) return;
    this.#reign = { leader, term };
    this.#record('leader', formatLeader(observation, leader), nowMs);
  }

  #diffContacts(before: ClusterObservation, observation: ClusterObservation, nowMs: number): void {
    for (const id of this.#lostIds) if (!observation.members.has(id)) this.#lostIds.delete(id);
    for (const [id, isReachable] of observation.isReachableById) {
      const member = formatMember(observation, id);
      if (isReachable && this.#lostIds.delete(id))
        this.#record('contact', `this node reaches ${member} again`, nowMs);
      else if (!isReachable && before.isReachableById.get(id) && !this.#lostIds.has(id)) {
        this.#lostIds.add(id);
        this.#record('contact', `this node lost contact with ${member}`, nowMs);
      }
    }
  }

  #diffMembers(before: ClusterObservation, observation: ClusterObservation, nowMs: number): void {
    for (const [id, { part }] of observation.members) {
      const previous = before.members.get(id)?.part;
      if (previous === part) continue;
      const member = formatMember(observation, id);
      if (previous === undefined) this.#record('members', `${member} joined as a ${part}`, nowMs);
      else if (part === 'voter') this.#record('members', `${member} was promoted to voter`, nowMs);
      else
        this.#record('members', `${member} is now ${part === 'parked' ? part : 'a spare'}`, nowMs);
    }
    for (const id of before.members.keys()) {
      if (!observation.members.has(id))
        this.#record('members', `${formatMember(before, id)} was removed`, nowMs);
    }
  }

  #diffSlots(before: ClusterObservation, observation: ClusterObservation, nowMs: number): void {
    for (const [slot, holder] of observation.holderBySlot) {
      const previous = before.holderBySlot.get(slot);
      if (previous === holder) continue;
      if (holder !== '')
        this.#record(
          'slot',
          `slot ${slot} was taken by ${formatMember(observation, holder)}`,
          nowMs,
        );
      else if (previous === undefined)
        this.#record('slot', `empty slot ${slot} was created`, nowMs);
      else this.#record('slot', `slot ${slot} was emptied`, nowMs);
    }
    for (const slot of before.holderBySlot.keys()) {
      if (!observation.holderBySlot.has(slot))
        this.#record('slot', `slot ${slot} was deleted`, nowMs);
    }
  }

  #record(what: TimelineEntry['what'], text: string, atMs: number): void {
    const position = this.#entries.findLastIndex((entry) => entry.atMs <= atMs) + 1;
    this.#entries.splice(position, 0, { n: ++this.#sequence, what, text, atMs });
    if (this.#entries.length > limits.webTimelineMax) this.#entries.shift();
  }
}

const formatLeader = (observation: ClusterObservation, leader: string): string =>
  `${formatMember(observation, leader)} is the leader in term ${observation.term}`;

/** Formats a member as its address and the start of its id. */
function formatMember({ members }: ClusterObservation, id: string): string {
  const address = members.get(id)?.address;
  return address === undefined ? id : `${address} (${id.slice(0, 4)})`;
}
