import { doozerVerbs } from '../../../../protocol/legacy/index.ts';
import type { NativeRequest } from '../../../../protocol/native/index.ts';

export type NativeVerb = NativeRequest['kind'];
export type DoozerVerb = keyof typeof doozerVerbs | 'other';

/** Counts a server's requests by protocol and verb. */
export class RequestCounts {
  readonly native: { [Verb in NativeVerb]?: number } = {};
  readonly #doozer = new Map<number, number>();

  countNative(verb: NativeVerb): void {
    this.native[verb] = (this.native[verb] ?? 0) + 1;
  }

  /** All unknown verbs share one counter. */
  countDoozer(verb: number | null): void {
    const known = verb !== null && knownVerbs.has(verb) ? verb : -1;
    this.#doozer.set(known, (this.#doozer.get(known) ?? 0) + 1);
  }

  get doozer(): readonly (readonly [DoozerVerb, number])[] {
    return [...this.#doozer].map(([verb, count]) => [knownVerbs.get(verb) ?? 'other', count]);
  }
}

const knownVerbs: ReadonlyMap<number, DoozerVerb> = new Map(
  Object.entries(doozerVerbs).map(([name, verb]) => [verb, name as DoozerVerb]),
);
