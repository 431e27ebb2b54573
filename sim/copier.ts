// The backup copier that runs alongside a simulated node.

import { limits } from '../src/base/index.ts';
import type { Client } from '../src/client/index.ts';
import { epochFile } from '../src/core/paths/index.ts';
import type { Logger } from '../src/io/interfaces/index.ts';
import {
  type BackupStore,
  Copier,
  type CopyReport,
  createValueSearch,
} from '../src/server/backup/index.ts';
import type { InstanceBackup, NodeClientOptions } from '../src/server/lifecycle/index.ts';
import type { SimProcess } from './process.ts';
import type { SimStore } from './store.ts';

export type SimCopierDeps = {
  readonly store: SimStore;
  readonly process: SimProcess;
  /** The name of the machine. */
  readonly machineName: string;
  readonly wallMs: () => number;
  /** The address of the node. */
  readonly address: string;
  readonly clusterName: string;
  readonly connect: (options: NodeClientOptions) => Promise<Client>;
  readonly logger: Logger;
  readonly onReport: (report: CopyReport) => void;
};

/** Creates a copier in the node's process, so that it pauses and exits with the node. */
export function createSimCopier(deps: SimCopierDeps): {
  readonly copier: Copier;
  readonly backup: InstanceBackup;
} {
  const { store, process, machineName, address, clusterName, logger, onReport } = deps;
  const backupStore: BackupStore = { store: store.createView(process, machineName), key: null };
  let client: Promise<Client> | null = null;
  const open = (): Promise<Client> => {
    const options = { addresses: [address], onlyThese: true, clusterName, sessionLengthMs: null };
    client ??= deps.connect({ ...options, client: 'copier' }).catch((error: unknown) => {
      client = null;
      throw error;
    });
    return client;
  };
  const copier = new Copier({
    ...backupStore,
    node: {
      entries: async (after, options) => (await open()).admin.entries(after, options),
      catchUp: async (options) => (await open()).revision(options),
      readEpochStart: async (options) =>
        Number((await (await open()).get(epochFile, { ...options, local: true }))?.text() ?? 0),
      state: async (options) => (await open()).admin.state(options),
    },
    clock: process,
    logger,
    wallMs: deps.wallMs,
    uploadIntervalMs: copyIntervalMs,
    address,
    onReport,
  });
  return {
    copier,
    backup: {
      openStore: () => Promise.resolve(backupStore),
      flush: () => Promise.race([copier.flush(), process.sleep(limits.backupFlushMs)]),
      copier,
      searchValues: createValueSearch({ ...backupStore, logger }),
    },
  };
}

export const copyIntervalMs = 1000;
