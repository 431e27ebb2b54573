import { once } from 'node:events';
import { CliError, status } from '../../output/cli-error.ts';
import type { Terminal } from '../../terminal.ts';

/** Runs `work` with a signal that Ctrl-C and SIGTERM abort, instead of ending the process. */
export async function withStopSignal<T>(
  terminal: Terminal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const restore = terminal.interceptSignals(() => {
    stop.abort(new CliError('interrupted', status.interrupted));
    // A second signal ends the process, if the cleanup hangs.
    restore();
  });
  try {
    return await work(stop.signal);
  } finally {
    restore();
  }
}

/** Settles with `work`, or throws the signal's reason without waiting for it. */
export async function orStopped<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  const stopped = async (): Promise<never> => {
    if (!signal.aborted) await once(signal, 'abort');
    throw signal.reason;
  };
  return await Promise.race([work, stopped()]);
}
