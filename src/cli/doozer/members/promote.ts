import { type Client, type Health, put, sendAlone } from '../../../client/index.ts';
import { isResponsive } from '../../../core/health/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { warnAboutStaleAddresses } from '../status/stale-addresses.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import {
  checkQuorum,
  findMember,
  getVoters,
  isVoterIn,
  type Member,
  printChange,
  RetryableCliError,
  retryWithLeaderView,
  slotsDirectory,
  waitUntil,
} from './changes.ts';

export const promote: Action = async (context, [text = '', place = null]) => {
  if (place !== null && !isAddress(place)) checkSlot(place);
  const { before, requestedSlot, target } = await retryWithLeaderView(
    context,
    `${text} to join the cluster`,
    (health) => {
      const found = findMember(text, health, (member) => isResponsive(member, health));
      const slot = place === null ? null : findSlot(place, health);
      checkMayVote(context, found, health, slot);
      return { before: health, requestedSlot: slot, target: found };
    },
  );
  const client = await context.connect();
  const slot = requestedSlot ?? target.slot ?? (await findFreeSlot(client));
  const former = before.members.find((member) => member.slot === slot && member.id !== target.id);
  const others = getVoters(before).filter(({ id }) => id !== former?.id && id !== target.id);
  checkQuorum(`promote ${target.id}`, [...others, target], before, context);
  if (target.slot !== slot) {
    const path = `${slotsDirectory}/${slot}`;
    const held = await client.stat(path);
    // The condition prevents overwriting a concurrent change to the slot.
    const unchangedSince = held?.kind === 'file' ? held.revision : 0;
    await sendAlone(client, put(path, target.id, { unchangedSince }));
  }
  const after = await waitUntil(
    context,
    `the promotion of ${target.id}`,
    (health) =>
      !health.changePending &&
      isVoterIn(health, target.id) &&
      (former === undefined || !isVoterIn(health, former.id)),
  );
  const { address, id } = target;
  const line = `${id} at ${address} is now the voter in slot ${slot}`;
  await printChange(context, after, former ? `${line} instead of ${former.id}` : line, {
    promoted: id,
    address,
    slot,
    instead: former?.id ?? null,
  });
  await warnAboutStaleAddresses(context, { before, after });
};

const isAddress = (text: string): boolean => /[.:]/.test(text) && !text.startsWith('-');

/** A shorter word is the name of a new slot, even if an id starts with it. */
const idPrefixLengthMin = 4;

/** Returns the slot that `place` names, or that of the voter whose address or id it is. */
function findSlot(place: string, view: Health): string {
  const { emptySlots, members } = view;
  if (emptySlots.includes(place) || members.some(({ slot }) => slot === place)) return place;
  const isId =
    /^[A-Z2-7]{16}$/.test(place) ||
    (place.length >= idPrefixLengthMin &&
      members.some(({ id }) => id.startsWith(place.toUpperCase())));
  const isHost = members.some(({ address }) => address.startsWith(`${place}:`));
  if (!isId && !isHost && !isAddress(place)) return place;
  const { address, id, slot } = findMember(place, view, (member) => member.slot !== null);
  if (slot !== null) return slot;
  throw new CliError(`Error: ${id} at ${address} has no slot; name the voter to replace`);
}

function checkSlot(name: string): void {
  if (name.startsWith('-')) {
    throw new CliError(
      `Error: invalid slot "${name}": it must not begin with a dash`,
      status.usage,
    );
  }
  if (/^[A-Za-z0-9._-]{1,64}$/.test(name)) return;
  throw new CliError(
    `Error: invalid slot "${name}": expected a name such as 0, of up to 64 letters, digits, ".", "_" and "-"`,
  );
}

function checkMayVote(
  context: CommandContext,
  target: Member,
  before: Health,
  requestedSlot: string | null,
): void {
  if (isVoterIn(before, target.id) && (requestedSlot === null || requestedSlot === target.slot)) {
    throw new CliError(
      `Error: ${target.id} is already a voter, in slot ${target.slot ?? 'none'}`,
      status.not,
    );
  }
  if (isVoterIn(before, target.id)) {
    throw new CliError(
      `Error: ${target.id} is a voter in slot ${target.slot ?? 'none'}; demote it first`,
    );
  }
  if (!context.lifts('unresponsive') && !isResponsive(target, before)) {
    throw new RetryableCliError(
      `Error: ${target.id} at ${target.address} is unresponsive and cannot become a voter; start it first, or use ${context.optionFor('unresponsive')} to assign the slot anyway`,
    );
  }
}

/** Returns an empty slot, or the lowest unused slot number. */
async function findFreeSlot(client: Client): Promise<string> {
  const taken = new Set<string>();
  for await (const { path, body } of client.walk(`${slotsDirectory}/*`)) {
    const name = path.slice(slotsDirectory.length + 1);
    if (body.length === 0) return name;
    taken.add(name);
  }
  let number = 0;
  while (taken.has(String(number))) number++;
  return String(number);
}
