import { ClusterError, parseMembershipRefusal } from '../../../base/index.ts';
import type { Health } from '../../../client/index.ts';
import { isResponsive, listReadySpares } from '../../../core/health/index.ts';
import { forceFlag, memberTimeoutFlag } from '../../arguments/shared-flags.ts';
import {
  checkQuorum,
  findMember,
  getVoters,
  type Member,
  printChange,
  RetryableCliError,
  retryWithLeaderView,
  targetHelp,
  transferAndWait,
  waitUntil,
} from '../../operators/members.ts';
import { CliError } from '../../output/cli-error.ts';
import { type CommandContext, defineCommand } from '../../subcommand.ts';

export const kick = defineCommand({
  name: 'kick',
  isForOperators: true,
  argumentNames: ['node'],
  flags: [memberTimeoutFlag, forceFlag],
  summary: 'remove a member from the cluster',
  examples: ['doozer kick 10.0.0.3:8046'],
  help: `Removes a member and waits until the removal is complete. Its slot becomes empty, and the next spare that has caught up
takes it; to reduce the number of voters, demote the member first. A leader transfers its leadership first. Stop the
member's process beforehand, or it rejoins as a spare under a new id.

The command is rejected if too few of the remaining voters respond. --force skips this check, but the cluster may still
reject the change.

${targetHelp}
With --json: {"kicked": ID, "address": ADDRESS, "emptySlot": SLOT or null, "voters": COUNT}.`,
  run: async (context, [text = '']) => {
    const before = await retryWithLeaderView(
      context,
      'another membership change to finish',
      requireNoPendingChange,
    );
    const target = findMember(text, before);
    const remaining = getVoters(before).filter(({ id }) => id !== target.id);
    if (target.part === 'voter')
      checkQuorum(`kick ${target.id}`, remaining, before, context.isForced);
    if (target.id === before.nodeId) await transferAndWait(context, before.nodeId, null);
    await remove(context, target);
    const after = await waitUntil(
      context,
      `the removal of ${target.id}`,
      (health) => !health.changePending && !health.members.some(({ id }) => id === target.id),
    );
    const { address, id, slot } = target;
    const line = `${id} at ${address} was removed${slot === null ? '' : `; slot ${slot} is empty`}`;
    const change = { kicked: id, address, emptySlot: slot };
    const isVoter = target.part === 'voter';
    const spares = isVoter && slot !== null ? listReadySpares(before) : [];
    await printChange(context, after, line, change, isVoter && spares.length === 0);
    if (spares.length > 0) {
      const addresses = spares.map((spare) => spare.address).join(' or ');
      context.printNotice(`The spare at ${addresses} is ready to take the slot.`);
    }
    if (isResponsive(target, before)) {
      context.printNotice(
        'If its process is still running, it will rejoin as a spare under a new id. Stop it, then kick that id.',
      );
    }
  },
});

const changePendingMessage = 'Error: another membership change is in progress; try again';

function requireNoPendingChange(health: Health): Health {
  if (health.changePending) throw new RetryableCliError(changePendingMessage);
  return health;
}

/**
 * Requests the removal. An unknown outcome is not an error, because the caller then polls for the
 * result.
 */
async function remove(context: CommandContext, { id }: Member): Promise<void> {
  const client = await context.connect();
  try {
    await client.admin.changeMembership({ kind: 'remove', id }, null);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (
      error.code === 'ERR_MEMBERSHIP_REFUSED' &&
      parseMembershipRefusal(error.message) === 'changePending'
    ) {
      throw new CliError(changePendingMessage);
    }
    if (error.effect === 'none') throw error;
  }
}
