import type { LogStore } from '../io/interfaces/index.ts';
import type { InstanceId, Witness } from './witness.ts';

/** Wraps a node's log store so that the checkers observe every write to it. */
export const observedLog = (log: LogStore, name: InstanceId, witness: Witness): LogStore => ({
  save: async (batch) => {
    witness.saving(name, batch);
    await log.save(batch);
    witness.saved(name);
  },
  compact: (through) => log.compact(through),
  stop: () => log.stop(),
  ...(log.upkeep && { upkeep: log.upkeep }),
  ...(log.read && { read: log.read.bind(log) }),
});
