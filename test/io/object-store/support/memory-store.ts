import { createMemoryObjectStore as storeInMemory } from '../../../../sim/memory-store.ts';

export const memoryStore = (clock: () => number = Date.now) => storeInMemory(clock);
