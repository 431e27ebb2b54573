import { ClusterError, decodeUtf8 } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { nodeFile } from '../../core/paths/index.ts';
import type { Subcommand } from '../subcommand.ts';

/** Orders releases by their major and minor version. It is NaN for any other text. */
function toReleaseNumber(version: string): number {
  const [, major, minor] = /^(\d+)\.(\d+)\./.exec(version) ?? [];
  return Number(major) * 1_000_000 + Number(minor);
}

/** A node of an older release knows no later behaviour version, so it would report success. */
async function checkRelease(client: Client): Promise<void> {
  const { nodeId, members, version } = await client.admin.health();
  for (const { id } of members) {
    const file = await client.get(nodeFile(id, 'version'));
    if (file === null) continue;
    if (toReleaseNumber(decodeUtf8(file.body)) > toReleaseNumber(version)) {
      throw new ClusterError(
        'ERR_MEMBERSHIP_REFUSED',
        `Cannot finish the upgrade: ${nodeId} runs the older release ${version}; upgrade or remove it, then retry`,
      );
    }
  }
}

export const finishUpgrade: Subcommand = {
  name: 'finish-upgrade',
  args: [],
  summary: "enable a new release's behaviour once all nodes run it",
  help: `After an upgrade, the cluster keeps the previous release's behaviour until you run this command, so that nodes can be
downgraded. Afterwards they cannot, and nodes of the previous release are rejected. A new cluster does not need this
command. "doozer status" shows when to run it, and it is safe to repeat.

If a node runs an older release or is unreachable, the command names it and exits with status 2.
With --json: {"finished": true}.`,
  run: async ({ connect, print }) => {
    const client = await connect();
    await client.admin.finishUpgrade();
    await checkRelease(client);
    await print('the upgrade is finished\n', { finished: true });
  },
};
