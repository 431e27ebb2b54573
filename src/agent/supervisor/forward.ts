// Receives the signals that `doozer run` forwards to its program, and filters out those that a terminal generates: the
// program has no terminal, and must outlive the one in which it was started.
import { closeSync, constants, openSync } from 'node:fs';
import { isatty } from 'node:tty';

/** A terminal may send SIGHUP this long before it disappears. */
const hangUpLeadMs = 300;
/** A signal this soon after a hang-up or a resize is attributed to the terminal. */
const terminalEventMs = 1000;
const terminalPollMs = 500;

/**
 * Calls `forward` for SIGUSR1, SIGUSR2, SIGWINCH and SIGHUP. Returns a function that removes the
 * listeners.
 */
export function forwardSignals(forward: (signal: NodeJS.Signals) => void): () => void {
  let hasTerminal = canOpenTerminal();
  let hungUpAtMs = Number.NEGATIVE_INFINITY;
  let resizedAtMs = Number.NEGATIVE_INFINITY;
  const isRecent = (atMs: number): boolean => performance.now() - atMs < terminalEventMs;
  const checkTerminal = (): void => {
    if (!hasTerminal || canOpenTerminal()) return;
    hasTerminal = false;
    hungUpAtMs = performance.now();
  };
  // Poll, because a terminal can also disappear without sending SIGHUP. A later SIGHUP must then be
  // treated as coming from an operator.
  const poll = setInterval(checkTerminal, terminalPollMs).unref();
  const onHangUp = (): void => {
    const decide = (): void => {
      checkTerminal();
      if (!isRecent(hungUpAtMs)) forward('SIGHUP');
    };
    setTimeout(decide, hasTerminal ? hangUpLeadMs : 0).unref();
  };
  // Apache httpd, for one, shuts down on SIGWINCH. Node's own listener runs first and emits `resize`.
  const screen = isatty(1) ? process.stdout : isatty(2) ? process.stderr : null;
  screen?.on('error', () => undefined);
  screen?.on('resize', () => {
    resizedAtMs = performance.now();
  });
  const listeners = Object.entries({
    SIGHUP: onHangUp,
    SIGUSR1: () => forward('SIGUSR1'),
    SIGUSR2: () => forward('SIGUSR2'),
    SIGWINCH: () => isRecent(resizedAtMs) || forward('SIGWINCH'),
  });
  for (const [name, listener] of listeners) process.on(name, listener);
  return () => {
    clearInterval(poll);
    for (const [name, listener] of listeners) process.off(name, listener);
  };
}

/** Whether this process has a controlling terminal that has not hung up. */
export function canOpenTerminal(): boolean {
  try {
    closeSync(openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK));
    return true;
  } catch {
    return false;
  }
}
