// The kinds of rows for real nodes: reads, writes, and programs that follow changes.
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../../src/base/index.ts';
import type { Client } from '../../../src/client/connect/index.ts';
import { put } from '../../../src/client/index.ts';
import { eventually, until } from '../../support/until.ts';
import type { RealCluster } from '../real-cluster.ts';
import { checkEffect, checkNotQuiet, checkRead } from '../rules.ts';
import { formatInstance, type Stored } from '../stored.ts';
import type { Outage, Row } from '../table.ts';

export type Tools = {
  readonly cluster: Pick<RealCluster, 'address' | 'directory' | 'use'>;
  readonly stored: Stored;
  readonly directory: string;
  /** Aborted when the column ends. Everything that a row starts must then stop. */
  readonly signal: AbortSignal;
};
export type Rows = Record<string, Row<Tools>>;

let lastTurn: Promise<unknown> = Promise.resolve();

/** Runs the calls before the outage one at a time. Together, they would time out on a busy machine. */
function inTurn<T>(call: () => Promise<T>): Promise<T> {
  const result = lastTurn.then(call);
  lastTurn = result.catch(() => {});
  return result;
}

/** Waits until the status is no longer `quiet`, and returns it (rule 4). */
export async function untilNotQuiet(
  getStatus: () => 'resumed' | 'failed' | 'quiet' | Promise<'resumed' | 'failed' | 'quiet'>,
): Promise<'resumed' | 'failed'> {
  let status: any = 'quiet';
  const isOver = async () => {
    status = await getStatus();
    return status !== 'quiet';
  };
  await until(isOver, '', 500).catch((error) => {
    if (!error.message.startsWith('Timed out')) throw error;
  });
  checkNotQuiet(status);
  return status;
}

/** Returns the result of a call, which must end once the cluster has returned (rule 4). */
export async function untilEnded<T>(call: Promise<T>): Promise<T> {
  let hasEnded = false;
  const onEnd = () => (hasEnded = true);
  await Promise.race([
    call.then(onEnd, onEnd),
    untilNotQuiet(() => (hasEnded ? 'resumed' : 'quiet')),
  ]);
  return call;
}

/** Calls without a pause until the state is entered, so that a call is under way, and once in the state. */
async function callRepeatedly(
  { around, column, entered }: Outage,
  call: (attempt: number) => Promise<void>,
  countMax: number,
): Promise<void> {
  let isEntered = column.moment === 'before';
  const last = entered.then(() => {
    isEntered = true;
    return call(0);
  });
  const repeat = async () => {
    for (let attempt = 1; attempt < countMax && !isEntered; attempt++) await call(attempt);
  };
  last.catch(() => {});
  let earlier = Promise.resolve();
  await around(() => (earlier = repeat()));
  await untilEnded(Promise.all([earlier, last]));
}

/** The text of a successful or negative response, or `null` for an error. */
export type ReadResult = string | null;

/** A read of the stored data. It has found the data if its result contains every string of `expected`. */
export const readRow =
  (
    read: (tools: Tools) => Promise<ReadResult>,
    expected: readonly string[],
    { waitsForRevision = false } = {},
  ): Row<Tools> =>
  async (tools, outage) => {
    const isFound = (text: string) => expected.every((part) => text.includes(part));
    const first = await inTurn(() =>
      eventually(async () => must(await read(tools), 'it works before the outage')),
    );
    if (!isFound(first)) throw new Error(`unexpected result before the outage: ${first}`);
    // A read at a revision waits until a new cluster has reached it.
    const mayWait = waitsForRevision && outage.column.retains === 'nothing';
    const check = async () => {
      const text = await (mayWait ? Promise.race([read(tools), sleep(100, null)]) : read(tools));
      try {
        checkRead(outage.column, text === null ? 'error' : isFound(text) ? 'found' : 'missing');
      } catch (error: any) {
        throw new Error(`${error.message}: ${JSON.stringify(text?.slice(0, 200))}`);
      }
    };
    await callRepeatedly(outage, check, 10);
    // These states last, and the first call in them may have come too early to reach a node.
    if (outage.column.leave === undefined) await untilEnded(check());
  };

export type Told = { readonly effect: 'done' | 'none' | 'unknown'; readonly detail: string };

/** One attempt of a write. Its directory contains the files `old/a` and `old/b`. */
export type Attempt = { readonly directory: string; readonly lease: number };

const attemptsMax = 4;

/** A write that changes its directory, unless `hasHappened` looks elsewhere. */
export const writeRow =
  (
    write: (tools: Tools, attempt: Attempt) => Promise<Told>,
    {
      grant,
      hasHappened,
    }: {
      /** Grants a lease for the attempt's files. */
      readonly grant?: (client: Client) => Promise<number>;
      readonly hasHappened?: (client: Client, attempt: Attempt) => Promise<boolean>;
    } = {},
  ): Row<Tools> =>
  async (tools, outage) => {
    const { column } = outage;
    const listOld = ({ directory }: Attempt) => [`${directory}/old/a`, `${directory}/old/b`];
    const attempts = await tools.cluster.use((client) =>
      Promise.all(
        Array.from({ length: column.moment === 'before' ? 2 : attemptsMax + 1 }, async (_, i) => {
          const lease = (await grant?.(client)) ?? 0;
          const attempt = { directory: `${tools.directory}/${i}`, lease };
          const options = lease === 0 ? {} : { lease };
          await client.transact({ ifTrue: listOld(attempt).map((path) => put(path, '', options)) });
          return attempt;
        }),
      ),
    );
    const look = async (client: Client, attempt: Attempt, areOldFilesKept: boolean) => {
      if (hasHappened !== undefined) return hasHappened(client, attempt);
      const paths = (await client.walk(`${attempt.directory}/**`).toArray()).map(
        ({ path }) => path,
      );
      const old = listOld(attempt);
      if (paths.some((path) => !old.includes(path))) return true;
      return areOldFilesKept && paths.length < old.length;
    };
    const results = new Map<Attempt, Told>();
    const call = async (i: number) =>
      void results.set(attempts[i], await write(tools, attempts[i]));
    const trial = attempts.length - 1;
    await eventually(async () => {
      const { effect, detail } = await inTurn(() => write(tools, attempts[trial]));
      const isDone = await tools.cluster.use((client) => look(client, attempts[trial], true));
      if (!isDone) throw new Error(`a write before the outage had no effect: ${effect} ${detail}`);
    });
    await callRepeatedly(outage, call, attemptsMax);
    for (const [attempt, { effect, detail }] of results) {
      const found = await tools.cluster.use((client) =>
        look(client, attempt, column.retains === 'all'),
      );
      checkEffect(column, effect, found, detail);
    }
  };

export type Follower = {
  readonly hasSeen: (mark: string) => boolean | Promise<boolean>;
  /** True if it has ended with an error that its user cannot miss. */
  readonly hasFailed: () => boolean;
  /** Further checks, once it has resumed. */
  readonly check?: () => void | Promise<void>;
};

export type Following = {
  readonly start: (tools: Tools, outage: Outage) => Follower;
  /** Makes a change in which the follower finds `mark`. By default it is a file in the row's directory. */
  readonly write?: (client: Client, mark: string, tools: Tools) => Promise<unknown>;
  /** It ends with the first change, or shows only the latest value. */
  readonly sees?: 'one change' | 'the latest value';
  /** It may fail only if it starts during the outage, or the cluster is replaced. */
  readonly mustResume?: boolean;
};

/** Something long-lived, which must show the changes after the outage, or fail (rule 4). */
export const followRow =
  ({ start, write, sees, mustResume }: Following): Row<Tools> =>
  async (tools, outage) => {
    const marks: string[] = [];
    const writeMark = async () => {
      const mark = `mark${1000 + marks.length}`;
      marks.push(mark);
      await tools.cluster.use((client) =>
        write ? write(client, mark, tools) : client.set(`${tools.directory}/${mark}`, mark),
      );
      return mark;
    };
    // One mark is not enough for a follower that is still connecting, and starts from then.
    const untilShown = (follower: Follower, from: number) =>
      untilNotQuiet(async () => {
        for (const mark of marks.slice(from)) if (await follower.hasSeen(mark)) return 'resumed';
        if (follower.hasFailed()) return 'failed';
        await writeMark();
        return 'quiet';
      });

    const isRunning = outage.column.moment === 'during' && sees !== 'one change';
    let follower = null as unknown as Follower;
    if (isRunning) {
      do follower = start(tools, outage);
      while ((await untilShown(follower, marks.length)) === 'failed');
    }
    // This change is made as early as possible, so that the follower is likely to be disconnected.
    const early = isRunning && sees === undefined ? outage.entered.then(writeMark) : null;
    early?.catch(() => {});
    await outage.around(() => (follower ??= start(tools, outage)));
    const earlyMark = await early;
    if ((await untilShown(follower, marks.length)) === 'failed') {
      if (mustResume && isRunning && outage.column.retains === 'all')
        throw new Error('it failed, although it is meant to survive an outage');
      return;
    }
    if (earlyMark !== null && !(await follower.hasSeen(earlyMark)))
      throw new Error('rule 4: it resumed, but skipped a change');
    await follower.check?.();
  };

/** The name of a service that only this row uses. */
export const getServiceName = ({ directory }: Pick<Tools, 'directory'>): string =>
  directory.slice(1).replaceAll('/', '-');

/** Writes a mark as an instance of the row's service. */
export const writeInstance: Following['write'] = (client, mark, tools) =>
  client.set(`/service/${getServiceName(tools)}/${mark}`, formatInstance(Number(mark.slice(4))));
