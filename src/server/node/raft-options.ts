import { limits, type Prng, unlimitedBudget } from '../../base/index.ts';
import type { RaftOptions } from '../../core/raft/index.ts';
import type { Recovered } from '../../io/interfaces/index.ts';
import type { NodeOptions, Timing } from './options.ts';

/** Builds the Raft core's options from the default limits and the recovered state. */
export const createRaftOptions = (
  {
    id,
    isLogCommitted = false,
    memory = unlimitedBudget,
    packedEntries = limits.packedEntries,
  }: NodeOptions,
  prng: Prng,
  recovered: Recovered,
  timing: Timing,
): RaftOptions => ({
  ...recovered,
  ...timing,
  id,
  prng,
  isLogCommitted,
  packedEntries,
  linkHintTicksMin: limits.linkHintTicksMin,
  linkHintTicksMax: limits.linkHintTicksMax,
  appendBytesMax: limits.appendBytesMax,
  appendEntriesMax: limits.appendEntriesMax,
  inFlightBytesMax: limits.inFlightBytesMax,
  inFlightMessagesMax: limits.inFlightMessagesMax,
  uncommittedBytesMax: memory.uncommittedBytes,
  membersMax: limits.membersMax,
  votersMax: limits.votersMax,
});
