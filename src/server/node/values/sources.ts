import type { ValueIdentity } from '../../../protocol/index.ts';

/** A damaged value, with its CRC-32 as a signed integer. */
export type WantedValue = ValueIdentity & { readonly checksum: number };

/**
 * Searches one place for copies of damaged values, and passes each candidate to `onFound` with its
 * position in `wanted`. Rejects if the search was not complete.
 */
export type FindValues = (
  wanted: readonly WantedValue[],
  onFound: (position: number, body: Uint8Array) => Promise<void>,
  signal: AbortSignal,
) => Promise<void>;
