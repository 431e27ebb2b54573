import { hash } from 'node:crypto';
import timers from 'node:timers';
import { Batcher, type Namespace } from '../index.ts';

/** Taken at startup, so that a test's fake timers do not stop a store. */
const { clearTimeout, setImmediate, setTimeout } = timers;

/** @throws TypeError, ERR_BAD_PATH */
export function openDirectory(client: Namespace, directory: string): Namespace {
  if (typeof client?.namespace === 'function') return client.namespace(directory);
  throw new TypeError('The first argument of a store must be a client, as from "await connect()"');
}

export const createBatcher = (files: Namespace): Batcher =>
  new Batcher({
    transact: (write) => files.transact(write),
    clock: {
      soon: setImmediate,
      after: (ms, then) => {
        const timer = setTimeout(then, ms);
        return { cancel: () => clearTimeout(timer) };
      },
    },
  });

/** Returns a path of fixed length that does not reveal the key. JSON keeps unpaired surrogates apart. */
export const toPath = (...key: readonly unknown[]): string =>
  `/${hash('sha256', JSON.stringify(key), 'base64url')}`;

/** Reports to a Node-style callback, outside the promise, so that an exception of the callback is an ordinary one. */
export function report<Result>(
  work: Promise<Result>,
  callback: ((error: Error | null, result?: Result) => void) | undefined,
): void {
  work.then(
    (result) => callback && queueMicrotask(() => callback(null, result)),
    (error: Error) => queueMicrotask(() => (callback ?? process.emitWarning)(error)),
  );
}
