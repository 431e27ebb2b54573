import { ClusterError, parseMembershipRefusal } from '../../base/index.ts';
import type { Health } from '../../client/index.ts';
import { Complaint } from '../complaint.ts';
import {
  checkQuorum,
  handOver,
  isThere,
  type Member,
  memberNamed,
  NotYet,
  printChange,
  targetHelp,
  votersOf,
  waitUntil,
  whenThere,
} from '../operators/members.ts';
import { forceFlag, timeoutFlag } from '../shared-flags.ts';
import type { Verb, VerbContext } from '../verb.ts';

export const kick: Verb = {
  name: 'kick',
  args: ['node'],
  flags: [timeoutFlag, forceFlag],
  summary: 'take a member out of the cluster',
  help: `Removes a member, and waits until it is gone. Its slot is empty then: the next spare that keeps up takes it; to
want fewer voters, demote it first. A leader hands over before. A process that still runs with that folder comes back as
a spare under a new id: stop it first.

Refused when too few of the voters that stay answer; -force tries it all the same, and the cluster may still refuse.

${targetHelp}
With -json: {"kicked": ID, "address": ADDRESS, "emptySlot": SLOT or null, "voters": COUNT}.`,
  run: async (context, [text = '']) => {
    const before = await whenThere(context, 'another change of members to end', settled);
    const target = memberNamed(text, before.members);
    const staying = votersOf(before).filter(({ id }) => id !== target.id);
    if (target.part === 'voter') checkQuorum(`kick ${target.id}`, staying, context.isForced);
    if (target.id === before.nodeId) await handOver(context, before.nodeId, null);
    await remove(context, target);
    const after = await waitUntil(
      context,
      `the removal of ${target.id}`,
      (health) => !health.changePending && !health.members.some(({ id }) => id === target.id),
    );
    const { address, id, slot } = target;
    const line = `${id} at ${address} is out${slot === null ? '' : `; slot ${slot} is empty`}`;
    const change = { kicked: id, address, emptySlot: slot };
    await printChange(context, after, line, change, target.part === 'voter');
    if (isThere(target)) {
      context.note(
        'If its process still runs, it joins again as a spare under a new id: stop it, and kick that id.',
      );
    }
  },
};

const underWay = 'Error: another change of members is under way; try again';

function settled(health: Health): Health {
  if (health.changePending) throw new NotYet(underWay);
  return health;
}

/**
 * Requests the removal. An unknown outcome is not an error, because the caller then polls for the
 * result.
 */
async function remove(context: VerbContext, { id }: Member): Promise<void> {
  const client = await context.connect();
  try {
    await client.changeMembership({ kind: 'remove', id }, null);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (
      error.code === 'ERR_MEMBERSHIP_REFUSED' &&
      parseMembershipRefusal(error.message) === 'changePending'
    ) {
      throw new Complaint(underWay);
    }
    if (error.effect === 'none') throw error;
  }
}
