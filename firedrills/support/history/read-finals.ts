import { type ClientEvent, toObservedEvent } from '../../../sim/index.ts';
import { decodeUtf8 } from '../../../src/base/index.ts';
import {
  type Client,
  ClusterError,
  connect,
  oldestRevision,
} from '../../../src/client/connect/index.ts';

/** The history and files of one node at the end of a drill. */
export type FinalState = {
  readonly node: string;
  /** The first revision in `changes`. */
  readonly oldest: number;
  /** One change per revision from `oldest` onwards. */
  readonly changes: readonly ClientEvent[];
  readonly files: readonly Pick<ClientEvent, 'path' | 'body' | 'revision'>[];
};

const withinMs = 60_000;
const attempts = 5;

/**
 * Reads the files and history of the node at `address`, from `baseline` or its oldest retained
 * revision up to `newest`.
 *
 * @throws if they cannot all be read from that one node.
 */
export async function readFinalState(
  address: string,
  baseline: number,
  newest: number,
): Promise<FinalState> {
  let last: unknown = null;
  for (let i = 0; i < attempts; i++) {
    await using client = await connect({ addresses: [address], openTimeoutMs: 10_000 });
    try {
      // The library may fail over to another node, which invalidates the attempt.
      const node = await client.self();
      const { oldest, changes } = await readHistory(client, baseline, newest);
      const files = [];
      for await (const { path, body, revision } of client.walk('/**', { revision: newest })) {
        files.push({ path, body: decodeUtf8(body), revision });
      }
      const isSame =
        (await client.admin.status()).address === address && (await client.self()) === node;
      if (isSame) return { node, oldest, changes, files };
      last = new Error('another node responded');
    } catch (error) {
      last = error;
    }
  }
  const reason = last instanceof Error ? last.message : String(last);
  throw new Error(`cannot read the history of ${address}: ${reason}`);
}

async function readHistory(
  client: Client,
  from: number,
  newest: number,
): Promise<{ oldest: number; changes: ClientEvent[] }> {
  const changes: ClientEvent[] = [];
  try {
    const signal = AbortSignal.timeout(withinMs);
    for await (const event of client.watch('/**', { from, signal })) {
      if (event.revision <= newest) changes.push(toObservedEvent(event));
      if (event.revision >= newest) return { oldest: from, changes };
    }
  } catch (error) {
    const oldest = error instanceof ClusterError ? oldestRevision(error) : null;
    if (oldest === null || oldest <= from) throw error;
    return readHistory(client, oldest, newest);
  }
  throw new Error(
    `no revision ${newest} within ${withinMs} ms; the last was ${changes.at(-1)?.revision}`,
  );
}
