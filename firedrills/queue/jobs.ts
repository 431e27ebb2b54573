// What the drill and its workers agree on.
export type DrillJob = { readonly id: number; readonly fault?: 'throws' | 'kills' };

export const queuePath = '/queues/hooks';
export const workOptions = { concurrency: 8, groupConcurrency: 2, lengthMs: 3000 } as const;
export const toGroup = (id: number): string => `tenant ${id % 7}`;
