import { decodeUtf8, parseLogLevel } from '../../base/index.ts';
import { connectFor } from '../../client/connect/routed/index.ts';
import type { Client } from '../../client/index.ts';
import { parseBackupKeep } from '../../core/health/index.ts';
import { backupKeepName, epochFile, nodesDirectory } from '../../core/paths/index.ts';
import type { Clock, Logger, TlsTexts } from '../../io/interfaces/index.ts';
import {
  getAddressHost,
  pinoLogger,
  stripHostBrackets,
  systemClock,
} from '../../io/system/index.ts';
import type { BackupStore, MaintenanceNode } from '../backup/index.ts';
import { openBackupStore } from './backup-store.ts';
import type { CopierConfig } from './copier-process.ts';

export type CopierEnvironment = BackupStore & {
  readonly node: MaintenanceNode;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly wallMs: () => number;
};

/** Creates the dependencies shared by the copier, maintenance and search processes. */
export async function createCopierEnvironment(
  orders: CopierConfig,
  tls: () => TlsTexts | null,
): Promise<CopierEnvironment> {
  const { backup, logLevel } = orders;
  return {
    ...(await openBackupStore(backup, process.env, orders.dataDirectory)),
    node: createNodeLog(orders, tls),
    clock: systemClock(),
    logger: pinoLogger(parseLogLevel(logLevel) ?? 'info', { copier: true }, orders.logFormat),
    wallMs: Date.now,
  };
}

/**
 * Connects lazily, because the node may not be listening yet and stops listening between instances.
 */
function createNodeLog(
  { address, listen, clusterName, secret }: CopierConfig,
  tls: () => TlsTexts | null,
): MaintenanceNode {
  // The certificate names the advertised host, but the copier connects to the listening address.
  const certifiedHost = stripHostBrackets(getAddressHost(address));
  let client: Promise<Client> | null = null;
  const open = (): Promise<Client> => {
    const texts = tls();
    client ??= connectFor('member', {
      addresses: [listen],
      onlyThese: true,
      clusterName,
      secret,
      sessionLengthMs: null,
      client: 'doozerd copier',
      tls: texts === null ? false : () => ({ ...(tls() ?? texts), certifiedHost }),
    }).catch((error: unknown) => {
      client = null;
      throw error;
    });
    return client;
  };
  return {
    entries: async (after, options) => (await open()).admin.entries(after, options),
    catchUp: async (options) => (await open()).revision(options),
    readEpochStart: async (options) =>
      Number((await (await open()).get(epochFile, { ...options, local: true }))?.text() ?? 0),
    readRetentionPolicies: async () => {
      const files = await (await open()).walk(`${nodesDirectory}/*/${backupKeepName}`).toArray();
      return files.flatMap(({ body }) => parseBackupKeep(decodeUtf8(body)) ?? []);
    },
    state: async (options) => (await open()).admin.state(options),
  };
}
