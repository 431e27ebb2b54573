import { textOf } from '../../../src/base/index.ts';
import {
  type Client,
  ClusterError,
  connect,
  oldestRevision,
} from '../../../src/client/connect/index.ts';
import { type Shown, shown } from '../../../src/sim/index.ts';

/** The history as one node remembers it at the end, and its files. */
export type FinalState = {
  readonly node: string;
  /** The first revision that is told here. */
  readonly oldest: number;
  /** One for each revision from there on. */
  readonly changes: readonly Shown[];
  readonly files: readonly Pick<Shown, 'path' | 'body' | 'revision'>[];
};

const withinMs = 60_000;
const attempts = 5;

/**
 * The history and the files as the node at `address` has them, from `baseline` or the oldest revision it
 * remembers to `newest`.
 *
 * @throws when that node alone would not tell all of it.
 */
export async function readFinal(
  address: string,
  baseline: number,
  newest: number,
): Promise<FinalState> {
  let last: unknown = null;
  for (let i = 0; i < attempts; i++) {
    const client = await connect({ addresses: [address], openTimeoutMs: 10_000 });
    try {
      // The library may go on with another node. Then this was not what it should be.
      const node = await client.self();
      const { oldest, changes } = await history(client, baseline, newest);
      const files = [];
      for await (const { path, body, revision } of client.walk('/**', { revision: newest })) {
        files.push({ path, body: textOf(body), revision });
      }
      const isSame = (await client.status()).address === address && (await client.self()) === node;
      if (isSame) return { node, oldest, changes, files };
      last = new Error('another node answered');
    } catch (error) {
      last = error;
    } finally {
      await client.close();
    }
  }
  const reason = last instanceof Error ? last.message : String(last);
  throw new Error(`${address} did not tell its history: ${reason}`);
}

async function history(
  client: Client,
  from: number,
  newest: number,
): Promise<{ oldest: number; changes: Shown[] }> {
  const changes: Shown[] = [];
  try {
    const signal = AbortSignal.timeout(withinMs);
    for await (const event of client.watch('/**', { from, signal })) {
      if (event.revision <= newest) changes.push(shown(event));
      if (event.revision >= newest) return { oldest: from, changes };
    }
  } catch (error) {
    const oldest = error instanceof ClusterError ? oldestRevision(error) : null;
    if (oldest === null || oldest <= from) throw error;
    return history(client, oldest, newest);
  }
  throw new Error(
    `no revision ${newest} within ${withinMs} ms; the last was ${changes.at(-1)?.revision}`,
  );
}
