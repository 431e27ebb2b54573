import type { LogStore } from '../io/interfaces/index.ts';
import type { LifeName, Witness } from './witness.ts';

/** Wraps a log so that the witness sees every save. */
export const observed = (log: LogStore, name: LifeName, witness: Witness): LogStore => ({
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
