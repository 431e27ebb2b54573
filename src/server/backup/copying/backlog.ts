// Tracks for how long committed entries have been missing from the store.

export type Backlog = {
  readonly storedIndex: number;
  /** The entries through `index` were first seen at `seenAtMs`. In log order. */
  readonly samples: readonly { readonly index: number; readonly seenAtMs: number }[];
};

/** Beyond this many samples, new entries join the latest one, which overstates their age. */
const samplesMax = 1024;

/** Returns the age of the oldest missing entry; 0 only if none is missing. */
export const getBacklogAgeMs = ({ samples: [oldest] }: Backlog, nowMs: number): number =>
  oldest === undefined ? 0 : Math.max(1, Math.round(nowMs - oldest.seenAtMs));

export function addCommitted(backlog: Backlog, index: number, nowMs: number): Backlog {
  const { samples, storedIndex } = backlog;
  if (index <= (samples.at(-1)?.index ?? storedIndex)) return backlog;
  const seenAtMs = samples[samplesMax - 1]?.seenAtMs ?? nowMs;
  return { storedIndex, samples: [...samples.slice(0, samplesMax - 1), { index, seenAtMs }] };
}

export const removeStored = ({ samples }: Backlog, storedIndex: number): Backlog => ({
  storedIndex,
  samples: samples.filter(({ index }) => index > storedIndex),
});
