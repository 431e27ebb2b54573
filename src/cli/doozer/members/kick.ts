import { ClusterError, parseMembershipRefusal } from '../../../base/index.ts';
import type { Health } from '../../../client/index.ts';
import { isResponsive, listReadySpares } from '../../../core/health/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { warnAboutStaleAddresses } from '../status/stale-addresses.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import {
  checkQuorum,
  findMember,
  getVoters,
  type Member,
  printChange,
  RetryableCliError,
  retryWithLeaderView,
  transferAndWait,
  waitUntil,
} from './changes.ts';

export const kick: Action = async (context, [text = '']) => {
  const before = await retryWithLeaderView(
    context,
    'another membership change to finish',
    requireNoPendingChange,
  );
  const target = findMember(text, before);
  const remaining = getVoters(before).filter(({ id }) => id !== target.id);
  if (target.part === 'voter') checkQuorum(`kick ${target.id}`, remaining, before, context);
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
  await warnAboutStaleAddresses(context, { before, after }, address);
  if (isResponsive(target, before)) {
    context.printNotice(
      'If its process is still running, it will rejoin as a spare under a new id. Stop it, then kick that id.',
    );
  }
};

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
