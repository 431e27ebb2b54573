import type { SaveNumber } from '../../src/agent/run-state/index.ts';
import type { Contents } from './contents.ts';

export type Save = SaveNumber & {
  readonly contents: Contents;
  readonly isFinal: boolean;
  readonly atMs: number;
};

/** Immutable, so that an old version of the store is a reference. */
export type StoreObjects = {
  /** The save that each holder starts from. */
  readonly claims: Readonly<Record<number, Save | null>>;
  readonly started: readonly number[];
  /** The latest save of each holder. Commands save under holder 0. */
  readonly saves: Readonly<Record<number, Save>>;
};

export const formatSaveName = ({ count, holder }: SaveNumber): string =>
  `saves/${String(holder).padStart(8, '0')}-${String(count).padStart(8, '0')}`;

/** The store of a kept directory, by the rules in docs/internals/backup-format.md. */
export class StoreModel {
  /** Its id and address, which change with the options. */
  id = 'store';
  objects: StoreObjects = { claims: {}, started: [], saves: {} };

  get latestHolder(): number {
    return Math.max(0, ...this.objects.started);
  }

  get lastClaim(): number {
    return Math.max(this.latestHolder, ...Object.keys(this.objects.claims).map(Number));
  }

  get latestNumber(): SaveNumber {
    const holder = this.latestHolder;
    return { holder, count: this.objects.saves[holder]?.count ?? 0 };
  }

  /** The save that the next machine would load. */
  get latest(): Save | null {
    const holder = this.latestHolder;
    return this.objects.saves[holder] ?? this.objects.claims[holder] ?? null;
  }

  /** Claims a number above `used`, which a store that was rolled back may not know. */
  claim(from: Save | null, used: number): number {
    const holder = Math.max(this.lastClaim, used) + 1;
    this.objects = { ...this.objects, claims: { ...this.objects.claims, [holder]: from } };
    return holder;
  }

  start(holder: number): void {
    if (this.objects.started.includes(holder)) return;
    this.objects = { ...this.objects, started: [...this.objects.started, holder] };
  }

  add(save: Save): void {
    this.objects = { ...this.objects, saves: { ...this.objects.saves, [save.holder]: save } };
  }
}
