// A search of the backup for lost values uses its own process, so that decrypting and decompressing
// the objects delays neither the node nor its copier.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { ClusterError, limits } from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import {
  createValueSearch,
  searchCancelledError,
  type ValueCandidate,
  type ValueSearch,
} from '../backup/index.ts';
import { createCopierEnvironment } from './copier-environment.ts';
import type { CopierProcessDeps, MessageToCopier } from './copier-process.ts';

type MessageFromSearch =
  | { readonly kind: 'started' }
  /** The process then waits for `continue`, so that only one batch is in the node's memory. */
  | { readonly kind: 'found'; readonly candidates: readonly ValueCandidate[] }
  | { readonly kind: 'finished' }
  | { readonly kind: 'failed'; readonly code: ClusterError['code']; readonly reason: string };

export const createForkedSearch =
  ({ getConfig, onLogLine }: Pick<CopierProcessDeps, 'getConfig' | 'onLogLine'>): ValueSearch =>
  async (query, onBatch, signal) => {
    if (signal.aborted) throw searchCancelledError();
    const orders = getConfig();
    const child = fork(orders.backup.program, ['copier'], {
      stdio: ['ignore', 'inherit', onLogLine === undefined ? 'inherit' : 'pipe', 'ipc'],
      serialization: 'advanced',
    });
    if (child.stderr) createInterface(child.stderr).on('line', (line) => onLogLine?.(`${line}\n`));
    const send = (message: MessageToCopier) => child.connected && child.send(message, () => {});
    const kill = () => child.kill('SIGKILL');
    onAbort(signal, kill);
    // After a downgrade of the package, the program ignores the request.
    const startTimer = setTimeout(kill, limits.backupSearchStartMs);
    let delivery: Promise<unknown> = Promise.resolve();
    try {
      await new Promise<void>((resolve, reject) => {
        const onExit = (how: unknown) =>
          reject(signal.aborted ? searchCancelledError() : exitError(how));
        // A process that fails to spawn emits `error` but no `exit`.
        child.on('error', onExit);
        child.on('exit', (status, killedBy) => onExit(killedBy ?? status));
        child.on('message', (message: MessageFromSearch) => {
          if (signal.aborted) return;
          if (message.kind === 'started') clearTimeout(startTimer);
          else if (message.kind === 'finished') resolve();
          else if (message.kind === 'failed')
            reject(new ClusterError(message.code, message.reason));
          else
            delivery = onBatch(message.candidates).then(() => send({ kind: 'continue' }), reject);
        });
        send({ kind: 'search', orders, query });
      });
    } finally {
      clearTimeout(startTimer);
      offAbort(signal, kill);
      child.removeAllListeners('message');
      kill();
      await delivery;
    }
  };

const exitError = (how: unknown): ClusterError =>
  new ClusterError(
    'ERR_STORE_UNREACHABLE',
    `Cannot search the backup: the process exited early (${String(how)}); it may have run out of memory, or be from another release than the node`,
  );

/** Performs the search inside the forked process, which its parent then kills. */
export async function runSearchChild({
  orders,
  query,
}: Extract<MessageToCopier, { readonly kind: 'search' }>): Promise<void> {
  const send = (message: MessageFromSearch) =>
    process.send?.(message, undefined, undefined, () => {});
  const deliver = async (candidates: readonly ValueCandidate[]): Promise<void> => {
    send({ kind: 'found', candidates });
    await once(process, 'message');
  };
  send({ kind: 'started' });
  try {
    const search = createValueSearch(await createCopierEnvironment(orders, () => orders.tls));
    await search(query, deliver, new AbortController().signal);
    send({ kind: 'finished' });
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    send({ kind: 'failed', code: error.code, reason: error.message });
  }
}
