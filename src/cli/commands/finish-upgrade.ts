import type { Subcommand } from '../subcommand.ts';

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
    await print('the upgrade is finished\n', { finished: true });
  },
};
