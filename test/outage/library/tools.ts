// What a row of the library gets, and the kinds of row that many calls share.
import assert from 'node:assert/strict';
import { ClusterError } from '../../../src/base/index.ts';
import type { Client, ClientOptions } from '../../../src/client/index.ts';
import { checkEffect, checkRead, describeOutcome } from '../rules.ts';
import type { Outage, Outcome, Row } from '../table.ts';

export type Tools = {
  readonly client: Client;
  /** A client of the cluster as it is after the outage, which the rows share. */
  readonly observer: Client;
  readonly createClient: (options?: Partial<ClientOptions>) => Client;
  readonly directory: string;
  readonly sleep: (ms: number) => Promise<void>;
};

export type LibraryRow = Row<Tools>;

/** These exist on every node before the rows begin. */
export const stored = {
  directory: '/stored',
  file: '/stored/file',
  document: '/stored-documents/one.json',
  election: '/stored-election',
  service: 'stored',
};

export const settle = <T>(promise: Promise<T>): Promise<Outcome<T>> =>
  promise.then(
    (value) => ({ kind: 'value', value }),
    (error) => ({ kind: 'error', error }),
  );

/** Returns the effect that the outcome reports. Fails for a hang or an unexpected error. */
export function toldBy(outcome: Outcome): 'done' | 'none' | 'unknown' {
  if (outcome.kind === 'value') return 'done';
  const isExpected = outcome.kind === 'error' && outcome.error instanceof ClusterError;
  assert(isExpected, `the call ended with ${describeOutcome(outcome)}`);
  return outcome.error.effect;
}

/**
 * Makes the call again and again, so that the state begins at some stage of one of them, and the
 * cluster returns during another. Returns all outcomes.
 */
export async function repeat<T>(
  { sleep }: Tools,
  outage: Outage,
  call: (attempt: number) => Promise<T>,
  delayGrowth = 4,
): Promise<Outcome<T>[]> {
  const outcomes = [];
  let callsInState = -1;
  void outage.entered.then(() => (callsInState = 0));
  const all = await outage.around(async () => {
    while (!outage.isOver()) {
      outcomes.push(await settle(call(outcomes.length)));
      // The delay grows, because a node's first moments matter most.
      await sleep(callsInState < 0 ? 0.5 : Math.min(delayGrowth ** callsInState++, 4000));
    }
  });
  toldBy(all);
  for (const outcome of outcomes) toldBy(outcome);
  return outcomes;
}

/** A read of something stored. `call` returns whether it was found. */
export const reading =
  (call: (client: Client) => Promise<unknown>, isNewClient = false): LibraryRow =>
  async (tools, outage) => {
    const read = async () => {
      if (!isNewClient) return call(tools.client);
      // A client that has seen no revision accepts any state, and node 0 is the one that lags.
      const client = tools.createClient({ addresses: ['a:1'], onlyThese: true });
      return call(client).finally(client.close);
    };
    await tools.client.open();
    for (const outcome of await repeat(tools, outage, read, isNewClient ? 1.5 : 4)) {
      const found = outcome.kind === 'value' && outcome.value ? 'found' : 'missing';
      checkRead(outage.column, outcome.kind === 'value' ? found : 'error');
      // Only a client that has never connected may take another cluster for its own.
      if (!isNewClient)
        assert(outcome.kind !== 'value' || outcome.value, 'it read another cluster');
    }
  };

/** A call that changes no file, and only has to end. */
export const querying =
  (call: (client: Client) => Promise<unknown>): LibraryRow =>
  async (tools, outage) => {
    await tools.client.open();
    await repeat(tools, outage, () => call(tools.client));
  };

export const hasFiles = async (client: Client, path: string) => (await client.stat(path)) !== null;

type Write = (client: Client, path: string, prepared: any) => Promise<unknown>;
type WriteSteps = {
  /** Runs before each call. If it fails, that call is not made. */
  readonly prepare?: (client: Client, path: string) => Promise<unknown>;
  readonly hasHappened?: (observer: Client, path: string, prepared: any) => Promise<boolean>;
};

/** A write to a new path each time. */
export const writing =
  (call: Write, { prepare, hasHappened = hasFiles }: WriteSteps = {}): LibraryRow =>
  async (tools, outage) => {
    const { client, directory, observer } = tools;
    const pathOf = (attempt: number) => `${directory}/${attempt}`;
    // Prepared in advance, because that may be impossible in the state.
    const prepared = await Promise.all(
      Array.from({ length: prepare ? 16 : 0 }, (_, i) => prepare(client, pathOf(i))),
    );
    await client.nop();
    const outcomes = await repeat(tools, outage, async (i) =>
      prepare && i >= prepared.length ? null : call(client, pathOf(i), prepared[i]),
    );
    // The absence of prepared data says nothing about the call if the cluster has lost that data.
    if (prepare && outage.column.retains !== 'all') return;
    for (const [i, outcome] of outcomes.slice(0, prepare && prepared.length).entries()) {
      const happened = await hasHappened(observer, pathOf(i), prepared[i]);
      checkEffect(outage.column, toldBy(outcome), happened, describeOutcome(outcome));
    }
  };
