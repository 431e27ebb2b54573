// `doozer etcd history-limit`: prints or changes the size at which the etcd history is compacted.
import { formatByteSize, limits, noSession, parseByteSize } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { decodeReply } from '../../../core/tree/index.ts';
import { encodeEnvelope, nilOrigin } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';

export async function runHistoryLimit(
  context: CommandContext,
  [size]: readonly string[],
): Promise<void> {
  const bytes = size === undefined ? null : parseLimit(size);
  const client = await context.connect();
  const { disk, etcd, memory } = await readHealth(client);
  if (bytes !== null) {
    // The history is not part of the quota, and a node has room for only this much more.
    const quotaBytes = (disk ?? memory)?.quotaBytes ?? Number.POSITIVE_INFINITY;
    const bytesMax = Math.floor((quotaBytes * limits.etcdHistoryQuotaPercentMax) / 100);
    if (bytes > bytesMax && bytes > etcd.historyBytesMax) {
      throw new CliError(
        `doozer: a history of ${formatByteSize(bytes)} may not fit ${disk ? 'on disk' : 'in memory'}: the limit is half the quota, ${formatByteSize(bytesMax)}; raise ${disk ? '--disk-quota' : '--quota'} on every member first`,
      );
    }
    await setLimit(client, bytes);
  }
  const now = bytes === null ? etcd : (await readHealth(client)).etcd;
  const { compactRevision, historyBytes, historyBytesMax, revision } = now;
  await context.print(
    `the history uses ${formatByteSize(historyBytes)} of ${formatByteSize(historyBytesMax)}, from revision ${Math.max(1, compactRevision)} to ${revision}\n`,
    { historyBytes, historyBytesMax, compactRevision, revision },
  );
}

function parseLimit(size: string): number {
  const bytes = parseByteSize(size);
  const min = limits.etcdHistoryBytesMin;
  if (bytes !== null && bytes >= min) return bytes;
  const line = `doozer: invalid size "${size}": expected at least ${formatByteSize(min)}, such as 512M`;
  throw new CliError(line, status.usage);
}

async function readHealth(client: Client) {
  // Pass a read barrier first, because the node reports its local state.
  await client.revision();
  const { disk = null, etcd = null, memory = null } = await client.admin.health();
  if (etcd !== null) return { disk, etcd, memory };
  throw new CliError('doozer: the etcd API is not enabled; start a node with -etcd');
}

async function setLimit(client: Client, historyBytesMax: number): Promise<void> {
  const envelope = encodeEnvelope({
    ...{ origin: nilOrigin, session: noSession, seq: 0, ackedBelow: 0, by: null, wallSeconds: 0 },
    command: { kind: 'etcd', action: { kind: 'setHistoryLimit', historyBytesMax } },
  });
  const reply = decodeReply(await client.admin.relay(envelope));
  if (reply.kind === 'etcd' && reply.outcome.kind === 'done') return;
  throw new CliError('doozer: the cluster rejected the new limit; is the etcd API enabled?');
}
