import type { Client } from '../../client/index.ts';
import type { FindValues } from '../node/index.ts';
import { findInPortableSnapshot } from '../values/index.ts';

/** Lets a replica repair its values from the snapshot of the node that it reads from. */
export const createSourceFinder =
  (connect: (signal: AbortSignal) => Promise<Client>): FindValues =>
  async (wanted, onFound, signal) => {
    const client = await connect(signal);
    try {
      await findInPortableSnapshot((await client.admin.state({ signal })).pieces, wanted, onFound);
    } finally {
      await client.close();
    }
  };
