import { resolve } from 'node:path';
import { errorMessage } from '../../base/index.ts';
import { formatUri } from '../../client/discovery/index.ts';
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
    replaceFileSync(path, `${formatPeerUri(address, tls)}\n`, { isSynced: false });
  } catch (error) {
    warn(
      `cannot write DOOZER_NODE_URI_FILE (${errorMessage(error)}); give the doozer command --address instead`,
    );
  }
}

function formatPeerUri(address: string, tls: DaemonTls | null): string {
  const pair = tls?.clientFiles ?? (tls !== null && 'certFile' in tls ? tls : undefined);
  const files = pair && { certFile: resolve(pair.certFile), keyFile: resolve(pair.keyFile) };
  const authority = tls?.caFile === undefined ? {} : { caFile: resolve(tls.caFile) };
  return formatUri([address], tls && authority, undefined, files);
}
