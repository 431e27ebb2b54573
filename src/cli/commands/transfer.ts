import { Complaint } from '../complaint.ts';
import {
  handOver,
  isSilent,
  leadersView,
  type Member,
  memberNamed,
  targetHelp,
} from '../operators/members.ts';
import { forceFlag, timeoutFlag } from '../shared-flags.ts';
import type { Verb } from '../verb.ts';

const isVoting = ({ part }: Member): boolean => part === 'voter';

export const transfer: Verb = {
  name: 'transfer',
  args: ['[node]'],
  flags: [timeoutFlag, forceFlag],
  summary: 'transfer leadership to another voter',
  help: `Transfers leadership to <node>, or to the most up-to-date voter, and waits until that node is the leader. Requests are
delayed briefly, but none are lost.

${targetHelp}
With -json: {"leader": ID, "before": ID, "term": TERM}.`,
  run: async (context, [text = null]) => {
    const before = await leadersView(context);
    const target = text === null ? null : memberNamed(text, before.members, isVoting);
    if (target !== null && target.part !== 'voter') {
      throw new Complaint(`Error: ${target.id} is not a voter, so it cannot become the leader`);
    }
    if (target !== null && target.id !== before.nodeId && isSilent(target) && !context.isForced) {
      throw new Complaint(
        `Error: ${target.id} at ${target.address} is unresponsive; use -force to try anyway`,
      );
    }
    const isDone = target?.id === before.nodeId;
    const after = isDone ? before : await handOver(context, before.nodeId, target?.id ?? null);
    const leader = after.leader ?? before.nodeId;
    await context.print(`${leader} leads${isDone ? ' already' : ''}\n`, {
      leader,
      before: before.nodeId,
      term: after.term,
    });
  },
};
