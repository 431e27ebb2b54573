import { isUnresponsive } from '../../../core/health/index.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { surveyMembers } from '../status/survey.ts';
import type { Action } from '../subcommand.ts';

export const members: Action = async (context) => {
  const { isJson, printNotice, print } = context;
  const { freshestHealth } = await surveyMembers(context);
  const rows = freshestHealth.members.map(({ id, address, part, slot }) => ({
    node: id,
    address,
    part: id === freshestHealth.leader ? 'leader' : part,
    slot,
  }));
  if (isJson) for (const row of rows) await print('', row);
  else {
    const lines = rows.map((row) => [row.node, row.address, row.part, row.slot ?? '-']);
    await print(formatTable(lines), null);
  }
  // Only the leader receives heartbeats from all members.
  const silent =
    freshestHealth.role === 'leader'
      ? freshestHealth.members.filter((member) => isUnresponsive(member, freshestHealth))
      : [];
  for (const { address, id, silentMs } of silent) {
    printNotice(
      `doozer: ${id} at ${address} has not responded for ${formatElapsed(silentMs)}; to remove it permanently, run: doozer kick ${id}`,
    );
  }
};
