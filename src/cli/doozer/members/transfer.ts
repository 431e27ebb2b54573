import { isUnresponsive } from '../../../core/health/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { Action } from '../subcommand.ts';
import { findMember, getLeaderView, type Member, transferAndWait } from './changes.ts';

const isVoting = ({ part }: Member): boolean => part === 'voter';

export const transfer: Action = async (context, [text = null]) => {
  const before = await getLeaderView(context);
  const target = text === null ? null : findMember(text, before, isVoting);
  if (target !== null && target.part !== 'voter') {
    throw new CliError(`Error: ${target.id} is not a voter, so it cannot become the leader`);
  }
  if (
    target !== null &&
    target.id !== before.nodeId &&
    isUnresponsive(target, before) &&
    !context.lifts('unresponsive')
  ) {
    throw new CliError(
      `Error: ${target.id} at ${target.address} is unresponsive; use --force to try anyway`,
    );
  }
  const isDone = target?.id === before.nodeId;
  const after = isDone ? before : await transferAndWait(context, before.nodeId, target?.id ?? null);
  const leader = after.leader ?? before.nodeId;
  await context.print(`${leader} is ${isDone ? 'already' : 'now'} the leader\n`, {
    leader,
    before: before.nodeId,
    term: after.term,
  });
};
