import { del, sendAlone } from '../../../client/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { Action } from '../subcommand.ts';
import {
  checkQuorum,
  findMember,
  getLeaderView,
  getVoters,
  isVoterIn,
  printChange,
  slotsDirectory,
  waitUntil,
} from './changes.ts';

export const demote: Action = async (context, [text = '']) => {
  const before = await getLeaderView(context);
  const target = findMember(text, before, ({ part }) => part === 'voter');
  const { address, id, slot } = target;
  if (target.part !== 'voter') throw new CliError(`Error: ${id} is not a voter`, status.not);
  if (slot === null) {
    throw new CliError(`Error: ${id} has no slot, so it is already being demoted`);
  }
  const remaining = getVoters(before).filter((voter) => voter.id !== id);
  checkQuorum(`demote ${id}`, remaining, before, context);
  const client = await context.connect();
  const path = `${slotsDirectory}/${slot}`;
  const held = await client.get(path);
  if (held === null || Buffer.from(held.body).toString() !== id) {
    throw new CliError(`Error: slot ${slot} is no longer held by ${id}; try again`);
  }
  await sendAlone(client, del(path, { unchangedSince: held.revision }));
  const after = await waitUntil(
    context,
    `the demotion of ${id}`,
    (health) => !health.changePending && !isVoterIn(health, id),
  );
  const line = `${id} at ${address} is now a spare; slot ${slot} was deleted`;
  await printChange(context, after, line, { demoted: id, address, slot });
};
