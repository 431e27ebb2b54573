// The backup copier that runs alongside a simulated node.

import { limits } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import type { Logger } from '../io/interfaces/index.ts';
import { Copier, type CopyReport, type Vault } from '../server/backup/index.ts';
import type { ClientWanted, LifeBackup } from '../server/lifecycle/index.ts';
import type { Process } from './process.ts';
import type { SimStore } from './store.ts';

export type SimCopierParts = {
  readonly store: SimStore;
  readonly process: Process;
  /** The name of the machine. */
  readonly machine: string;
  /** The address of the node. */
  readonly address: string;
  readonly clusterName: string;
  readonly connect: (wanted: ClientWanted) => Promise<Client>;
  readonly logger: Logger;
  readonly told: (report: CopyReport) => void;
};

/** Creates a copier in the node's process, so that it pauses and exits with the node. */
export function copierBeside(parts: SimCopierParts): {
  readonly copier: Copier;
  readonly backup: LifeBackup;
} {
  const { store, process, machine, address, clusterName, logger, told } = parts;
  const vault: Vault = { store: store.of(process, machine), key: null };
  let client: Promise<Client> | null = null;
  const open = (): Promise<Client> => {
    const wanted = { addresses: [address], onlyThese: true, clusterName, sessionLengthMs: null };
    client ??= parts.connect({ ...wanted, client: 'copier' }).catch((error: unknown) => {
      client = null;
      throw error;
    });
    return client;
  };
  const copier = new Copier({
    ...vault,
    node: {
      entries: async (after, options) => (await open()).admin.entries(after, options),
      state: async (options) => (await open()).admin.state(options),
    },
    clock: process,
    logger,
    wallMs: store.wallMs,
    everyMs: copiedEveryMs,
    address,
    told,
  });
  return {
    copier,
    backup: {
      vault: () => Promise.resolve(vault),
      lastCopy: () => Promise.race([copier.flush(), process.sleep(limits.backupFlushMs)]),
      copier,
    },
  };
}

export const copiedEveryMs = 1000;
