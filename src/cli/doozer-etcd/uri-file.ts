import { resolve } from 'node:path';
import { errorMessage } from '../../base/index.ts';
import { replaceFileSync } from '../../io/directories/index.ts';
import type { DaemonTls } from '../../server/daemon/index.ts';
import type { Warn } from './given.ts';

/**
 * Writes the URI of the peer port for the `doozer` command, which cannot know the node's flags. The
 * file names certificates but contains no secret. The node can run without it.
 */
export function writeUriFile(
  path: string,
  address: string,
  tls: DaemonTls | null,
  warn: Warn,
): void {
  try {
    replaceFileSync(path, `${formatUri(address, tls)}\n`, { isSynced: false });
  } catch (error) {
    warn(
      `cannot write DOOZER_NODE_URI_FILE (${errorMessage(error)}); give the doozer command --address instead`,
    );
  }
}

function formatUri(address: string, tls: DaemonTls | null): string {
  const query = new URLSearchParams({ ca: address });
  if (tls === null) return `doozer:?${query}`;
  if (tls.caFile !== undefined) query.set('tlsca', resolve(tls.caFile));
  const pair = tls.clientFiles ?? ('certFile' in tls ? tls : undefined);
  if (pair !== undefined) {
    query.set('tlscert', resolve(pair.certFile));
    query.set('tlskey', resolve(pair.keyFile));
  }
  return `doozers:?${query}`;
}
