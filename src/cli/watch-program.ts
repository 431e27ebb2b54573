// Runs the program of `doozer watch GLOB -- PROGRAM`.
import { limits } from '../base/index.ts';
import type { Event } from '../client/index.ts';
import { type Child, statusOfSignal } from './child.ts';
import { toText } from './formats/format.ts';
import type { TerminatingSignal } from './signals.ts';
import type { CommandContext } from './subcommand.ts';

type Change = Pick<Event, 'body' | 'kind' | 'path' | 'revision'>;

/** The run of `--initial`, which has no file. */
type InitialRun = { readonly kind: 'initial'; readonly revision: number };

/**
 * Runs `program` once, and waits until it exits. Resolves with `null` to continue watching, or with
 * an exit status if a signal arrived meanwhile.
 */
export async function runForChange(
  { bootUri, note, terminal, uri }: CommandContext,
  program: readonly string[],
  cause: Change | InitialRun,
): Promise<number | null> {
  const { kind, revision } = cause;
  const path = cause.kind === 'initial' ? undefined : cause.path;
  const hasValue = cause.kind === 'set' && cause.body.length <= limits.watchVariableBytesMax;
  const env = {
    DOOZER_URI: uri,
    ...(bootUri !== '' && { DOOZER_BOOT_URI: bootUri }),
    // `undefined` also removes a value that was inherited from an outer watch.
    DOOZER_WATCH_PATH: path,
    DOOZER_WATCH_EVENT: kind === 'delete' ? 'del' : kind,
    DOOZER_WATCH_REVISION: String(revision),
    DOOZER_WATCH_VALUE: (hasValue ? toText(cause.body) : null) ?? undefined,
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
        `doozer: warning: ${program[0]} exited with status ${exit} for ${path ?? 'the initial run'} at revision ${revision}`,
      );
    return null;
  } finally {
    release();
  }
}
