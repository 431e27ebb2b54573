// Each backup maintenance run uses its own process, because it holds a second tree in memory and is
// CPU-intensive.
import { fork } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { type ProofReport, type Turn, takeTurn } from '../backup/index.ts';
import { copierWorld } from './copier-parts.ts';
import type { CopierOrders, FromCopier, ToCopier } from './copier-process.ts';

/**
 * Forks a process for one maintenance run. @returns its verification report, or `null` if it
 * produced none.
 */
export function turnElsewhere(
  orders: CopierOrders,
  turn: Turn,
  { signal, logger }: { readonly signal: AbortSignal; readonly logger: Logger },
): Promise<ProofReport | null> {
  const child = fork(orders.backup.program, ['copier'], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const end = () => child.kill('SIGKILL');
  onAbort(signal, end);
  let proof: ProofReport | null = null;
  child.on('message', (message: FromCopier) => {
    if (message.kind === 'turned') ({ proof } = message);
  });
  return new Promise((resolve) => {
    const over = (how: unknown) => {
      offAbort(signal, end);
      if (how !== 0 && !signal.aborted) {
        logger.error(
          { how: String(how) },
          'the backup maintenance process exited early; it may have run out of memory',
        );
      }
      resolve(proof);
    };
    // A process that fails to spawn emits `error` but no `exit`.
    child.on('error', over);
    child.on('exit', (status, killedBy) => over(killedBy ?? status));
    child.send({ kind: 'turn', orders, turn } satisfies ToCopier, () => {});
  });
}

/** Performs the maintenance run inside the forked process, then exits. */
export async function turnHere({
  orders,
  turn,
}: Extract<ToCopier, { readonly kind: 'turn' }>): Promise<void> {
  stepAside();
  const world = await copierWorld(orders, () => orders.tls);
  const proof = await takeTurn({ ...world, keep: orders.backup.keep }, turn);
  const answer: FromCopier = { kind: 'turned', proof };
  process.send?.(answer, undefined, undefined, () => process.exit(0));
}

/** Lowers this process's CPU priority. Does nothing if the system does not allow that. */
function stepAside(): void {
  try {
    setPriority(constants.priority.PRIORITY_LOW);
  } catch {}
}
