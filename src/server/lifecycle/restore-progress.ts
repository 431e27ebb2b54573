import type { Clock, Logger } from '../../io/interfaces/index.ts';

const logEveryMs = 5000;

/** Runs one phase of an automatic restore, and logs its latest step at intervals, also while a transfer stalls. */
export async function withProgressLog<T>(
  clock: Clock,
  logger: Logger,
  firstStep: string,
  run: (progress: (step: string) => void) => Promise<T>,
): Promise<T> {
  const startMs = clock.now();
  let step = firstStep;
  const log = () => {
    const seconds = Math.round((clock.now() - startMs) / 1000);
    logger.info({ step, seconds }, 'restoring the cluster from its backup');
    timer = clock.after(logEveryMs, log);
  };
  let timer = clock.after(logEveryMs, log);
  try {
    return await run((next) => {
      step = next;
    });
  } finally {
    timer.cancel();
  }
}
