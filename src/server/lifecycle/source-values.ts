import type { Client } from '../../client/index.ts';
import { SnapshotValueScanner } from '../../core/tree/index.ts';
import type { FindValues } from '../node/index.ts';
import { createValueMatcher } from '../values/index.ts';

/** Lets a replica repair its values from the snapshot of the node that it reads from. */
export const createSourceFinder =
  (connect: (signal: AbortSignal) => Promise<Client>): FindValues =>
  async (wanted, onFound, signal) => {
    const [match, scanner] = [createValueMatcher(wanted), new SnapshotValueScanner()];
    const client = await connect(signal);
    try {
      for await (const chunk of (await client.admin.state({ signal })).pieces) {
        for (const body of scanner.scan(chunk))
          for (const position of match(body)) await onFound(position, new Uint8Array(body));
      }
    } finally {
      await client.close();
    }
  };
