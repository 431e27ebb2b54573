// One worker of the drill's queue: `node worker.ts ADDRESSES`. It writes a line for each start and end of a job.
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, put, type QueueJob } from '../../src/client/connect/index.ts';
import { type DrillJob, queuePath, workOptions } from './jobs.ts';

const addresses = (process.argv[2] ?? '').split(',');
const client = await connect({ addresses, openTimeoutMs: 60_000 });
process.on('SIGTERM', () => void client.close());

async function task({ attempt, data, guard }: QueueJob<DrillJob>): Promise<void> {
  // The write is synchronous, so that a kill loses no line. All processes of a machine share this clock.
  const report = (kind: string): unknown =>
    writeSync(1, `${kind} ${data.id} ${process.hrtime.bigint() / 1_000_000n}\n`);
  report('start');
  if (data.fault === 'kills') process.kill(process.pid, 'SIGKILL');
  try {
    await sleep(50);
    if (data.fault === 'throws' && attempt === 1) throw new Error('the receiver is down');
    await client.transact({ ifTrue: [put(`/done/${data.id}`, '')] }, { guard });
  } catch (error) {
    report('failure');
    throw error;
  }
  report('end');
}

await client.queue<DrillJob>(queuePath).work(task, { ...workOptions, onRetry: () => {} });
