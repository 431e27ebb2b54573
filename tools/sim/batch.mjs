// Runs many seeds across all cores.
import { fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';

const worker = fileURLToPath(new URL('worker.mjs', import.meta.url));

/**
 * Runs seeds starting at `from`, `chunkSize` at a time per worker. `runsLeft` returns how many more seeds
 * may run, and `onResult` receives the result of each chunk.
 *
 * @param {{ mutantFile?: string, wanted?: object, from: number, chunkSize?: number, workers?: number,
 * stopAtFirst?: boolean,
 * runsLeft: (next: number) => number, onResult: (result: object) => void }} options
 */
export async function batch({
  mutantFile,
  wanted = {},
  from,
  chunkSize = 20,
  workers,
  stopAtFirst,
  runsLeft,
  onResult,
}) {
  let next = from;
  const workerCount = workers ?? availableParallelism();
  const runWorker = () =>
    new Promise((done, fail) => {
      const child = fork(worker, {
        env: { ...process.env, MUTANT_FILE: mutantFile },
        execArgv: ['--max-semi-space-size=32'],
      });
      const dispatch = () => {
        const count = Math.min(chunkSize, runsLeft(next));
        if (count <= 0) return child.disconnect();
        child.send({ from: next, count, stopAtFirst, wanted });
        next += count;
      };
      child.on('message', (message) => {
        if (message !== 'ready') onResult(message);
        dispatch();
      });
      child.on('error', fail);
      child.on('exit', (code) => {
        if (code === 0) done();
        else fail(new Error(`a worker exited with status ${code}`));
      });
    });
  await Promise.all(Array.from({ length: workerCount }, runWorker));
  return next;
}
