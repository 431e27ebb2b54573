import type { Output } from '../../src/core/raft/index.ts';

/** Returns a Raft output that is empty except for the given fields. */
export const outputOf = (fields: Partial<Output> = {}): Output => ({
  persist: null,
  sendNow: [],
  sendAfterPersist: [],
  committed: [],
  receipts: [],
  reads: [],
  notices: [],
  ...fields,
});
