import type { Client } from '../../src/client/connect/index.ts';
import { expect, poll } from '../support/wait.ts';

const retriedMessage = 'the first attempt fails';
const expectedRuns = '0.1 0.2 1.1 2.1 3.1 4.1 5.1 6.1 7.1 8.1 9.1';
/** A queue distrusts clocks that have jumped for a minute, and these jump all the time. */
const delayedMsMax = 300_000;

const printFailure = (error: unknown): void => console.log(`failed jobs: ${String(error)}`);

/** Starts a worker, and returns a function that adds a round of jobs. The first is retried, and the second is delayed. */
export function startJobs(client: Client): (name: string) => Promise<void> {
  const queue = client.queue<{ name: string; index: number }>('/churn/queue');
  const runsByRound = new Map<string, string[]>();
  const onRetry = (error: unknown): void => {
    if (!String(error).includes(retriedMessage)) printFailure(error);
  };
  void queue.work(
    async ({ attempt, data: { index, name } }) => {
      const count = runsByRound.get(name)?.push(`${index}.${attempt}`);
      expect(count !== undefined, 'no job runs after its round has ended');
      if (index === 0 && attempt === 1) throw new Error(retriedMessage);
    },
    { concurrency: 4, onRetry },
  );

  async function checkRound(name: string, runs: string[]): Promise<void> {
    const bounds = { timeoutMs: delayedMsMax, everyMs: 1000 };
    await poll(`the delayed jobs of ${name}`, () => runs.length >= 11, bounds);
    expect(runs.sort().join(' ') === expectedRuns, `each attempt runs once, not ${runs.join(' ')}`);
    runsByRound.delete(name);
  }

  return async (name) => {
    const runs: string[] = [];
    runsByRound.set(name, runs);
    const add = (index: number) =>
      queue.add(
        { name, index },
        { group: name, jobId: `${name}-${index}`, ...(index === 1 && { delayMs: 500 }) },
      );
    await Promise.all(Array.from({ length: 10 }, (_, index) => add(index)));
    await poll(`the jobs of ${name}`, () => runs.length >= 9);
    checkRound(name, runs).catch(printFailure);
  };
}
