import { readFileSync } from 'node:fs';
import { constants } from 'node:os';

/** Signals that terminate a process by default. */
const terminatingSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
export type TerminatingSignal = (typeof terminatingSignals)[number];

/** The signals that a command receives. */
export type Signals = {
  /**
   * Aborted at the first Ctrl-C, unless a handler has taken the signals. A second Ctrl-C exits
   * immediately.
   */
  readonly interrupted: AbortSignal;
  /**
   * Sends all terminating signals to the handler, and returns a function that removes it. Only one
   * handler is active at a time.
   */
  readonly interceptSignals: (handler: (signal: TerminatingSignal) => void) => () => void;
};

/** A no-op implementation, for a program that handles signals itself. */
export const noSignals: Signals = {
  interrupted: new AbortController().signal,
  interceptSignals: () => () => undefined,
};

/** Installs the signal handlers of this process. */
export function processSignals(): Signals {
  const controller = new AbortController();
  let handler: ((signal: TerminatingSignal) => void) | null = null;
  if (process.pid === 1) exitLikeOtherProcesses(() => handler !== null);
  process.on('SIGINT', () => {
    if (handler !== null) return handler('SIGINT');
    if (controller.signal.aborted) process.exit(130);
    controller.abort();
  });
  const others = terminatingSignals.filter((name) => name !== 'SIGINT');
  // This listener outlives the handler, because removing it would discard a signal that has just arrived.
  const pass = (signal: NodeJS.Signals): void => {
    if (handler !== null) return handler(signal as TerminatingSignal);
    process.off(signal, pass);
    if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
  };
  // Ignore Ctrl-Z: if this process were suspended, the lock would expire while the program kept
  // running.
  const ignore = (): void => undefined;
  return {
    interrupted: controller.signal,
    interceptSignals: (next) => {
      handler = next;
      for (const name of others)
        if (!process.listeners(name).includes(pass)) process.on(name, pass);
      process.on('SIGTSTP', ignore);
      return () => {
        handler = null;
        process.off('SIGTSTP', ignore);
      };
    },
  };
}

/**
 * The kernel discards a signal to process 1 that has no handler, so a container would otherwise
 * ignore a stop request.
 */
function exitLikeOtherProcesses(isTaken: () => boolean): void {
  const exit = (name: 'SIGINT' | 'SIGTERM'): never => process.exit(128 + constants.signals[name]);
  for (const name of ['SIGINT', 'SIGTERM'] as const) if (arrivedDuringBoot(name)) exit(name);
  process.on('SIGTERM', () => isTaken() || exit('SIGTERM'));
}

/** Node boots with one-shot handlers for SIGINT and SIGTERM. If only one of them is left, the other signal has arrived. */
function arrivedDuringBoot(name: 'SIGINT' | 'SIGTERM'): boolean {
  try {
    const [, mask] = /^SigCgt:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'latin1')) ?? [];
    const isCaught = (one: typeof name): boolean =>
      ((BigInt(`0x${mask}`) >> BigInt(constants.signals[one] - 1)) & 1n) === 1n;
    return !isCaught(name) && isCaught(name === 'SIGINT' ? 'SIGTERM' : 'SIGINT');
  } catch {
    return false;
  }
}
