import type { Client } from '../../client/index.ts';
import { readHistory } from './retained-history.ts';

/** The caller's own connection, and a way to reach other members. */
export type Dialler = {
  readonly connect: () => Promise<Client>;
  readonly connectTo: (address: string, timeoutMs: number) => Promise<Client>;
};

/** How long another member has to respond. */
const memberTimeoutMs = 3000;

/**
 * Calls `use` with the node whose history of `glob` starts first. A node that joined or fell behind
 * recently has less history than the others. That history is complete after the revision `start`, and
 * has all but the changes of counters, leased files and busy files after `startWithGaps`.
 */
export async function withLongestHistory<T>(
  context: Dialler,
  glob: string,
  use: (source: Client, start: number | null, startWithGaps: number | null) => Promise<T>,
): Promise<T> {
  const client = await context.connect();
  const { membership } = await client.admin.members();
  const others = await keepFulfilled(
    [...membership.addresses.values()].map((address) =>
      context.connectTo(address, memberTimeoutMs),
    ),
  );
  try {
    const [longest] = (
      await keepFulfilled(
        [client, ...others].map(async (source) => {
          const history = await readHistory(source, glob, null, false, { allowsGaps: true });
          return { source, start: history.getCompleteAfter(), startWithGaps: history.after };
        }),
      )
    ).sort((a, b) => a.startWithGaps - b.startWithGaps || a.start - b.start);
    return await use(
      longest?.source ?? client,
      longest?.start ?? null,
      longest?.startWithGaps ?? null,
    );
  } finally {
    await Promise.all(others.map((other) => other.close()));
  }
}

const keepFulfilled = async <T>(promises: readonly Promise<T>[]): Promise<T[]> =>
  (await Promise.allSettled(promises)).flatMap((result) =>
    result.status === 'fulfilled' ? [result.value] : [],
  );
