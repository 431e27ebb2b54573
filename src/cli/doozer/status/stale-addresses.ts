// Finds the addresses in the command's URI that lead to no member. Running clients follow the members,
// but a new one can start only while one address of its URI works.
import { isIP } from 'node:net';
import { parseUri } from '../../../client/discovery/index.ts';
import type { Health } from '../../../client/index.ts';
import { isResponsive } from '../../../core/health/index.ts';
import { getAddressHost, stripHostBrackets } from '../../../io/system/index.ts';
import type { StatusProblem } from '../../../operations/status/cluster-status.ts';
import type { NodeResponse } from '../../../operations/status/survey.ts';
import type { CommandContext } from '../subcommand.ts';
import { queryNode } from './survey.ts';

type Responses = ReadonlyMap<string, NodeResponse>;

export function listGivenAddresses({ uri: text }: CommandContext): readonly string[] {
  const uri = parseUri(text);
  return uri.kind === 'uri' ? uri.addresses : [];
}

/** Returns the problem if `responses` show that some of the `given` addresses lead to no member. */
export function findStaleAddresses(
  given: readonly string[],
  view: Health,
  responses: Responses,
): StatusProblem | null {
  const { emptySlots, members } = view;
  const isAnyDown = members.some(
    (member) => !isResponsive(member, view) || responses.get(member.address)?.kind === 'none',
  );
  const stale = given.filter((address) => {
    const response = responses.get(address);
    if (response?.kind !== 'none' || response.foreignNodeHealth) return false;
    // A name may stand for the member that is down.
    const isName = isIP(stripHostBrackets(getAddressHost(address))) === 0;
    return !isMemberAddress(view, address) && !(isName && isAnyDown);
  });
  if (stale.length === 0) return null;
  const voters = members.filter(({ part }) => part === 'voter').map(({ address }) => address);
  const unless = emptySlots.length === 0 ? '' : 'unless a node is about to join there, ';
  return {
    name: 'stale-addresses',
    cause: `the URI has ${stale.join(', ')}, where there is no member; a program cannot start once all of its addresses are gone`,
    next: `${unless}update DOOZER_URI here and in every program: the voters are ${voters.toSorted().join(', ')}, and \`doozer access uri NAME\` prints the URI of an account`,
    forMs: null,
    at: null,
  };
}

const isMemberAddress = ({ members }: Health, address: string): boolean =>
  members.some((member) => member.address.toLowerCase() === address.toLowerCase());

/** Warns after a membership change. `removedAddress` is stale even if its process still runs. */
export async function warnAboutStaleAddresses(
  context: CommandContext,
  { before, after }: { readonly before: Health; readonly after: Health },
  removedAddress: string | null = null,
): Promise<void> {
  // Only `before` is from the leader, which knows the members that respond.
  const members = after.members.map((member) => ({
    ...member,
    silentMs: before.members.find(({ id }) => id === member.id)?.silentMs ?? null,
  }));
  const view = { ...after, members };
  const given = listGivenAddresses(context);
  const query = async (address: string): Promise<[string, NodeResponse]> => [
    address,
    address === removedAddress
      ? { kind: 'none', reason: 'removed' }
      : await queryNode(context, address),
  ];
  const others = given.filter((address) => !isMemberAddress(view, address));
  const problem = findStaleAddresses(given, view, new Map(await Promise.all(others.map(query))));
  if (problem !== null) context.printNotice(`doozer: warning: ${problem.cause}; ${problem.next}`);
}
