import { limits } from '../../../base/index.ts';
import type { TimelineEntry } from './messages.ts';

/** The cluster state whose changes the timeline records. */
export type Scene = {
  readonly leader: string | null;
  readonly term: number;
  /** Keyed by node id. */
  readonly members: ReadonlyMap<
    string,
    { readonly part: 'voter' | 'spare' | 'parked'; readonly address: string }
  >;
  /** The node id in each slot, or an empty string for an empty slot. */
  readonly slots: ReadonlyMap<string, string>;
  readonly alarms: readonly string[];
};

type Noted = Omit<TimelineEntry, 'agoMs'> & { readonly atMs: number };

/** Records cluster events as this node sees them, by comparing consecutive states. */
export class Timeline {
  readonly #startedMs: number;
  readonly #entries: Noted[] = [];
  #scene: Scene | null = null;
  #n = 0;

  constructor(nowMs: number) {
    this.#startedMs = nowMs;
  }

  /** Compares `scene` with the previous state, and returns true if that added an entry. */
  look(scene: Scene, nowMs: number): boolean {
    const before = this.#scene;
    const count = this.#n;
    this.#scene = scene;
    if (before === null) {
      if (scene.leader !== null) this.#note('leader', leads(scene, scene.leader), nowMs);
      return this.#n > count;
    }
    this.#leader(before, scene, nowMs);
    this.#members(before, scene, nowMs);
    this.#slots(before, scene, nowMs);
    for (const name of scene.alarms) {
      if (!before.alarms.includes(name)) this.#note('alarm', `alarm ${name} raised`, nowMs);
    }
    for (const name of before.alarms) {
      if (!scene.alarms.includes(name)) this.#note('alarm', `alarm ${name} cleared`, nowMs);
    }
    return this.#n > count;
  }

  entries(nowMs: number): readonly TimelineEntry[] {
    return this.#entries.map(({ atMs, ...entry }) => ({
      ...entry,
      agoMs: Math.round(nowMs - atMs),
    }));
  }

  sinceMs(nowMs: number): number {
    return Math.round(nowMs - this.#startedMs);
  }

  #leader(before: Scene, { leader, term, ...rest }: Scene, nowMs: number): void {
    if (leader === before.leader && (leader === null || term === before.term)) return;
    if (leader === null) {
      this.#note('leader', `${named(before, before.leader ?? '')} is no longer the leader`, nowMs);
    } else {
      this.#note('leader', leads({ leader, term, ...rest }, leader), nowMs);
    }
  }

  #members(before: Scene, scene: Scene, nowMs: number): void {
    for (const [id, { part }] of scene.members) {
      const was = before.members.get(id)?.part;
      if (was === part) continue;
      const who = named(scene, id);
      if (was === undefined) this.#note('members', `${who} joined as a ${part}`, nowMs);
      else if (part === 'voter') this.#note('members', `${who} was promoted to voter`, nowMs);
      else this.#note('members', `${who} is now ${part === 'parked' ? part : 'a spare'}`, nowMs);
    }
    for (const id of before.members.keys()) {
      if (!scene.members.has(id)) this.#note('members', `${named(before, id)} was removed`, nowMs);
    }
  }

  #slots(before: Scene, scene: Scene, nowMs: number): void {
    for (const [slot, holder] of scene.slots) {
      const was = before.slots.get(slot);
      if (was === holder) continue;
      if (holder !== '')
        this.#note('slot', `slot ${slot} was taken by ${named(scene, holder)}`, nowMs);
      else if (was === undefined) this.#note('slot', `empty slot ${slot} was created`, nowMs);
      else this.#note('slot', `slot ${slot} was emptied`, nowMs);
    }
    for (const slot of before.slots.keys()) {
      if (!scene.slots.has(slot)) this.#note('slot', `slot ${slot} was deleted`, nowMs);
    }
  }

  #note(what: TimelineEntry['what'], text: string, atMs: number): void {
    this.#entries.push({ n: ++this.#n, what, text, atMs });
    if (this.#entries.length > limits.webTimelineMax) this.#entries.shift();
  }
}

const leads = (scene: Scene, leader: string): string =>
  `${named(scene, leader)} is the leader in term ${scene.term}`;

/** Formats a member as its address and the start of its id. */
function named({ members }: Scene, id: string): string {
  const address = members.get(id)?.address;
  return address === undefined ? id : `${address} (${id.slice(0, 4)})`;
}
