// One process of a daily job: `node worker.ts SETTINGS`.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type ScheduledRun } from '../../src/client/connect/index.ts';

export type WorkerSettings = {
  readonly addresses: readonly string[];
  readonly path: string;
  readonly expression: string;
  readonly behaviour: keyof typeof tasks;
};

const tasks = {
  works: ({ signal }: ScheduledRun) => sleep(20_000, undefined, { signal }),
  hangs: () => new Promise(() => undefined),
  throws: () => Promise.reject(new Error('The database is down')),
};

const { addresses, behaviour, expression, path }: WorkerSettings = JSON.parse(
  process.argv[2] ?? '',
);
const client = await connect({ addresses });
process.once('SIGTERM', () => void client.close());
await client.schedule(path, expression, tasks[behaviour], { catchUp: 'all' });
