// The members that the results of `config` and `configs` have in common.

import {
  callRules,
  captureOptions,
  checkInteger,
  configChangesRules,
  type EventOptions,
  type WaitOptions,
} from '../common/index.ts';
import { cancellableIterator } from '../data/index.ts';
import { withTimeout } from '../transport/index.ts';
import { areEqualValues } from './equal-values.ts';
import type { Follower } from './follower.ts';
import type { ConfigsChange } from './live-values.ts';

/** Which version of its configuration a program uses. */
export type ConfigStatus = {
  /** The revision at which the document, or the newest file of the directory, was written. 0 without files. */
  readonly revision: number;
  /**
   * False while the stored value is invalid or being validated, during an outage, and after `close`. An outage shows
   * within a few seconds.
   */
  readonly isCurrent: boolean;
};

/** How a call presents its values. */
type View<Value, Item, Result> = {
  /** Returns what `changes` yields. */
  readonly toItem: (changes: readonly ConfigsChange<Value>[]) => Item;
  /** Returns what `waitForRevision` resolves with. */
  readonly getResult: () => Result;
};

type Handle<Item, Result> = {
  readonly error: Error | null;
  readonly status: ConfigStatus;
  readonly changes: (
    options?: EventOptions & { readonly skipEqual?: boolean },
  ) => AsyncIterableIterator<Item, undefined>;
  readonly waitForRevision: (revision: number, options?: WaitOptions) => Promise<Result>;
  readonly close: () => void;
  readonly [Symbol.dispose]: () => void;
};

const toMethod = (value: unknown): PropertyDescriptor => ({
  value,
  writable: true,
  configurable: true,
});

/** Adds the members to `target`. They are not enumerable, and the methods need no receiver. */
export function createHandle<Target extends object, Value, Item, Result>(
  target: Target,
  follower: Follower<Value>,
  { getResult, toItem }: View<Value, Item, Result>,
): Target & Handle<Item, Result> {
  const { clock, closing, live, path, reader, reporter } = follower;
  const close = (): void => closing.abort();
  const getStatus = (): ConfigStatus => {
    const isFollowing = !closing.signal.aborted && reporter.isInContact;
    const isSettled = live.settled?.origin === 'cluster' && live.settled === live.latest;
    const isCurrent = isFollowing && isSettled && live.requiredError === null;
    return { revision: live.revision, isCurrent };
  };
  const {
    changes,
    waitForRevision,
  }: Pick<Handle<Item, Result>, 'changes' | 'waitForRevision'> = {
    changes(options = {}) {
      const { skipEqual = false, ...bounds } = captureOptions(options, configChangesRules);
      return cancellableIterator(bounds, ({ signal }) =>
        streamChanges(follower, signal, skipEqual, toItem),
      );
    },
    async waitForRevision(revision, options = {}) {
      const action = `Cannot wait for revision ${checkInteger(revision, 'revision')} of ${path}`;
      await withTimeout(clock, action, captureOptions(options, callRules), ({ signal }) =>
        reader.catchUp(revision, signal),
      );
      if (live.requiredError !== null) throw live.requiredError;
      return getResult();
    },
  };
  return Object.defineProperties(target, {
    error: { get: () => live.failure ?? live.requiredError, configurable: true },
    status: { get: getStatus, configurable: true },
    changes: toMethod(changes),
    waitForRevision: toMethod(waitForRevision),
    close: toMethod(close),
    [Symbol.dispose]: toMethod(close),
  }) as Target & Handle<Item, Result>;
}

/** A slow loop gets one difference for each entry, so its backlog is never larger than two states. */
async function* streamChanges<Value, Item>(
  { closing, live }: Follower<Value>,
  signal: AbortSignal,
  skipsEqual: boolean,
  toItem: (changes: readonly ConfigsChange<Value>[]) => Item,
): AsyncGenerator<Item, undefined> {
  const pending = new Map<string, ConfigsChange<Value>>();
  const record = (change: ConfigsChange<Value>): void => {
    const { name, value } = change;
    const { previous } = pending.get(name) ?? change;
    if (previous === undefined && !live.values.has(name)) pending.delete(name);
    else pending.set(name, { name, value, previous });
  };
  for (const [name, value] of live.values) record({ name, value, previous: undefined });
  live.listeners.add(record);
  try {
    for (let isFirst = true; ; isFirst = false) {
      await live.waiters.waitUntil(() => isFirst || pending.size > 0, signal);
      if (signal.aborted) return;
      if (live.failure !== null) throw live.failure;
      if (closing.signal.aborted) return;
      const changes = [...pending.values()].filter(
        ({ previous, value }) => !skipsEqual || !areEqualValues(previous, value),
      );
      pending.clear();
      if (isFirst || changes.length > 0) yield toItem(changes);
    }
  } finally {
    live.listeners.delete(record);
  }
}
