// Each backup maintenance run uses its own process, because it holds all keys in memory and is
// CPU-intensive.
import { fork } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  type MaintenanceRequest,
  runMaintenance,
  type VerificationReport,
} from '../backup/index.ts';
import { createCopierEnvironment } from './copier-environment.ts';
import type { CopierConfig, MessageFromCopier, MessageToCopier } from './copier-process.ts';

/**
 * Forks a process for one maintenance run. @returns its verification report, or `null` if it
 * produced none.
 */
export function forkMaintenance(
  orders: CopierConfig,
  turn: MaintenanceRequest,
  { signal, logger }: { readonly signal: AbortSignal; readonly logger: Logger },
): Promise<VerificationReport | null> {
  const child = fork(orders.backup.program, ['copier'], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const kill = () => child.kill('SIGKILL');
  onAbort(signal, kill);
  let proof: VerificationReport | null = null;
  child.on('message', (message: MessageFromCopier) => {
    if (message.kind === 'turned') ({ proof } = message);
  });
  return new Promise((resolve) => {
    const onExit = (how: unknown) => {
      offAbort(signal, kill);
      if (how !== 0 && !signal.aborted) {
        logger.error(
          { how: String(how) },
          'the backup maintenance process exited early; it may have run out of memory',
        );
      }
      resolve(proof);
    };
    // A process that fails to spawn emits `error` but no `exit`.
    child.on('error', onExit);
    child.on('exit', (status, killedBy) => onExit(killedBy ?? status));
    child.send({ kind: 'turn', orders, turn } satisfies MessageToCopier, () => {});
  });
}

/** Performs the maintenance run inside the forked process, then exits. */
export async function runMaintenanceChild({
  orders,
  turn,
}: Extract<MessageToCopier, { readonly kind: 'turn' }>): Promise<void> {
  lowerPriority();
  const world = await createCopierEnvironment(orders, () => orders.tls);
  const proof = await runMaintenance({ ...world, retentionPolicy: orders.backup.keep }, turn);
  const result: MessageFromCopier = { kind: 'turned', proof };
  process.send?.(result, undefined, undefined, () => process.exit(0));
}

/** Lowers this process's CPU priority. Does nothing if the system does not allow that. */
function lowerPriority(): void {
  try {
    setPriority(constants.priority.PRIORITY_LOW);
  } catch {}
}
