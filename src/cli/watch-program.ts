// Runs the program of `doozer watch GLOB -- PROGRAM`.
import { limits } from '../base/index.ts';
import type { Event } from '../client/index.ts';
import { type Child, statusOfSignal } from './child.ts';
import { toText } from './formats/format.ts';
import type { TerminatingSignal } from './signals.ts';
import type { CommandContext } from './subcommand.ts';

/**
 * Runs `program` for one change, and waits until it exits. Resolves with `null` to continue
 * watching, or with an exit status if a signal arrived meanwhile.
 */
export async function runForChange(
  { bootUri, note, terminal, uri }: CommandContext,
  program: readonly string[],
  { body, kind, path, revision }: Event,
): Promise<number | null> {
  const value = kind === 'set' && body.length <= limits.watchVariableBytesMax ? toText(body) : null;
  const env = {
    DOOZER_URI: uri,
    ...(bootUri !== '' && { DOOZER_BOOT_URI: bootUri }),
    DOOZER_WATCH_PATH: path,
    DOOZER_WATCH_EVENT: kind === 'set' ? 'set' : 'del',
    DOOZER_WATCH_REVISION: String(revision),
    // `undefined` also removes a value that was inherited from an outer watch.
    DOOZER_WATCH_VALUE: value ?? undefined,
  };
  const received: TerminatingSignal[] = [];
  let child: Child | null = null;
  const forward = (): void => {
    const [first, second] = received;
    if (first !== undefined) child?.signal(second === undefined ? first : 'SIGKILL');
  };
  const release = terminal.takeSignals((signal) => {
    received.push(signal);
    forward();
  });
  try {
    child = await terminal.start(program, env);
    forward();
    const exit = await child.ended;
    if (received[0] !== undefined) return statusOfSignal(received[0]);
    if (exit !== 0)
      note(
        `doozer: warning: ${program[0]} exited with status ${exit} for ${path} at revision ${revision}`,
      );
    return null;
  } finally {
    release();
  }
}
