import { constants } from 'node:os';
import { truncateForMessage } from '../../../base/index.ts';
import type { RunContext } from './options.ts';
import { runUsageError } from './usage-error.ts';

/** These suspend or resume a process, and cannot ask it to exit. */
const jobControl = ['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU', 'SIGCONT'];

/** Finds a signal by its number, or by its name with or without "SIG", in any case. */
function findSignal(text: string): NodeJS.Signals | undefined {
  const word = text.trim().toUpperCase();
  const [name] =
    Object.entries(constants.signals).find(([known, number]) =>
      [known, known.slice('SIG'.length), String(number)].includes(word),
    ) ?? [];
  return name as NodeJS.Signals | undefined;
}

/** Parses `--stop-signal`. @throws CliError */
export function parseStopSignal(options: RunContext['options']): NodeJS.Signals {
  const text = options.stopSignal ?? 'TERM';
  const name = findSignal(text);
  if (name !== undefined && !jobControl.includes(name)) return name;
  throw runUsageError(
    `--stop-signal "${truncateForMessage(text)}" is not a signal that ends a program; use one such as TERM, INT or QUIT`,
  );
}

/** Parses `--signal`, or returns `null` if it was not given. @throws CliError */
export function parseSignal(options: RunContext['options']): NodeJS.Signals | null {
  const text = options.signal;
  const name = text === undefined ? null : findSignal(text);
  if (name !== undefined) return name;
  throw runUsageError(
    `--signal "${truncateForMessage(text ?? '')}" is not a signal; for example: doozer run --signal HUP web`,
  );
}
