import { doozerVerbs } from '../../../../protocol/legacy/index.ts';
import type { NativeRequest } from '../../../../protocol/native/index.ts';

export type NativeVerb = NativeRequest['kind'];
export type LegacyVerbName = keyof typeof doozerVerbs | 'other';

/** Counts a server's requests by protocol and verb. */
export class RequestCounts {
  readonly nativeCountByVerb: { [Verb in NativeVerb]?: number } = {};
  readonly #legacyCountByVerb = new Map<number, number>();

  countNative(verb: NativeVerb): void {
    this.nativeCountByVerb[verb] = (this.nativeCountByVerb[verb] ?? 0) + 1;
  }

  /** All unknown verbs share one counter. */
  countLegacy(verb: number | null): void {
    const known = verb !== null && knownVerbs.has(verb) ? verb : -1;
    this.#legacyCountByVerb.set(known, (this.#legacyCountByVerb.get(known) ?? 0) + 1);
  }

  get legacyCounts(): readonly (readonly [LegacyVerbName, number])[] {
    return [...this.#legacyCountByVerb].map(([verb, count]) => [
      knownVerbs.get(verb) ?? 'other',
      count,
    ]);
  }
}

const knownVerbs: ReadonlyMap<number, LegacyVerbName> = new Map(
  Object.entries(doozerVerbs).map(([name, verb]) => [verb, name as LegacyVerbName]),
);
