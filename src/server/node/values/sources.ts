import type { ValueIdentity } from '../../../protocol/index.ts';
import type { OnValueFound } from '../../values/index.ts';

/** A damaged value, with its CRC-32 as a signed integer. */
export type WantedValue = ValueIdentity & { readonly checksum: number };

/** Searches one place for copies of damaged values. Rejects if the search was not complete. */
export type FindValues = (
  wanted: readonly WantedValue[],
  onFound: OnValueFound,
  signal: AbortSignal,
) => Promise<void>;
