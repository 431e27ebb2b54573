import type { Client, Health } from '../../client/index.ts';
import { Complaint, status } from '../complaint.ts';
import {
  checkQuorum,
  isThere,
  isVoterIn,
  type Member,
  memberNamed,
  NotYet,
  printChange,
  slotsFolder,
  targetHelp,
  votersOf,
  waitUntil,
  whenThere,
} from '../operators/members.ts';
import { forceFlag, timeoutFlag } from '../shared-flags.ts';
import type { Verb, VerbContext } from '../verb.ts';

export const promote: Verb = {
  name: 'promote',
  args: ['node', '[slot]'],
  flags: [timeoutFlag, forceFlag],
  summary: 'let a spare vote',
  help: `Names a spare in a slot under /ctl/cal, parked ones too, and waits until it votes. A node that was just started, and is not
known yet, is waited for, too. Without <slot>: in an empty one,
or else in a new one, so that there is a voter more. In a slot that a voter holds it takes that one's place, in one step:
the former holder becomes a parked spare.

Refused when the spare is silent, or when too few of the voters that there would be answer; -force tries it all the same.

${targetHelp}
With -json: {"promoted": ID, "address": ADDRESS, "slot": SLOT, "instead": ID or null, "voters": COUNT}.`,
  run: async (context, [text = '', wanted = null]) => {
    if (wanted !== null) checkSlot(wanted);
    const { before, target } = await whenThere(context, `${text} to join the cluster`, (health) => {
      const found = memberNamed(text, health.members, isThere);
      checkMayVote(context, found, health, wanted);
      return { before: health, target: found };
    });
    const client = await context.connect();
    const slot = wanted ?? target.slot ?? (await freeSlot(client));
    const former = before.members.find((member) => member.slot === slot && member.id !== target.id);
    const others = votersOf(before).filter(({ id }) => id !== former?.id && id !== target.id);
    checkQuorum(`promote ${target.id}`, [...others, target], context.isForced);
    if (target.slot !== slot) {
      const path = `${slotsFolder}/${slot}`;
      const held = await client.stat(path);
      // The guard prevents overwriting a concurrent change to the slot.
      await client.set(path, target.id, held?.kind === 'file' ? held.revision : 0);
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
    const line = `${id} at ${address} votes in slot ${slot}`;
    await printChange(context, after, former ? `${line} instead of ${former.id}` : line, {
      promoted: id,
      address,
      slot,
      instead: former?.id ?? null,
    });
  },
};

function checkSlot(name: string): void {
  if (name.startsWith('-')) {
    throw new Complaint(
      `Error: "${name}" is no slot; options stand before the first argument`,
      status.usage,
    );
  }
  if (/^[A-Za-z0-9._-]{1,64}$/.test(name)) return;
  throw new Complaint(
    `Error: slot "${name}": a slot is a name such as 0, of up to 64 letters, digits, ".", "_", "-"`,
  );
}

function checkMayVote(
  context: VerbContext,
  target: Member,
  before: Health,
  wanted: string | null,
): void {
  if (isVoterIn(before, target.id) && (wanted === null || wanted === target.slot)) {
    throw new Complaint(
      `Error: ${target.id} votes already, in slot ${target.slot ?? 'none'}`,
      status.not,
    );
  }
  if (isVoterIn(before, target.id)) {
    throw new Complaint(
      `Error: ${target.id} votes in slot ${target.slot ?? 'none'}; demote it first`,
    );
  }
  if (!context.isForced && !isThere(target)) {
    throw new NotYet(
      `Error: ${target.id} at ${target.address} is silent, and would not be let vote; start it first (-force names it all the same)`,
    );
  }
}

/** Returns an empty slot, or the lowest unused slot number. */
async function freeSlot(client: Client): Promise<string> {
  const taken = new Set<string>();
  for await (const { path, body } of client.walk(`${slotsFolder}/*`)) {
    const name = path.slice(slotsFolder.length + 1);
    if (body.length === 0) return name;
    taken.add(name);
  }
  let number = 0;
  while (taken.has(String(number))) number++;
  return String(number);
}
