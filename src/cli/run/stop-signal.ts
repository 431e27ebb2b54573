import { constants } from 'node:os';
import { truncateForMessage } from '../../base/index.ts';
import { lastGiven, type ParsedFlags } from '../go-flags.ts';
import { runUsageError } from './usage-error.ts';

/** These suspend or resume a process, and cannot ask it to exit. */
const jobControl = ['SIGSTOP', 'SIGTSTP', 'SIGTTIN', 'SIGTTOU', 'SIGCONT'];

/**
 * Parses `--stop-signal`: a name with or without "SIG", in any case, or a number. @throws CliError
 */
export function parseStopSignal(flags: Pick<ParsedFlags, 'given'>): NodeJS.Signals {
  const text = lastGiven(flags, 'stop-signal') ?? 'TERM';
  const word = text.trim().toUpperCase();
  const [name] =
    Object.entries(constants.signals).find(([known, number]) =>
      [known, known.slice('SIG'.length), String(number)].includes(word),
    ) ?? [];
  if (name !== undefined && !jobControl.includes(name)) return name as NodeJS.Signals;
  throw runUsageError(
    `--stop-signal "${truncateForMessage(text)}" is not a signal that ends a program; use one such as TERM, INT or QUIT`,
  );
}
