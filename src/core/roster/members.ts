import { isVoter, type NodeId } from '../../base/index.ts';
import type { TreeState } from '../tree/index.ts';
import { toEtcdId } from './ids.ts';
import { listPeerAddresses } from './peer-urls.ts';
import { getAddress, type Roster, readPublishedLines, readRoster } from './roster.ts';
import type { RosterEntry } from './stored.ts';

/** A member or a reservation, as etcd clients see it. */
export type ListedMember = {
  readonly id: bigint;
  readonly nodeId: NodeId | null;
  /** Clients show a member without a name as unstarted. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
};

export const findEntry = ({ entries }: Roster, id: NodeId): RosterEntry | undefined =>
  entries.find(({ nodeId }) => nodeId === id);

export const getMemberId = (roster: Roster, id: NodeId): bigint =>
  findEntry(roster, id)?.memberId ?? toEtcdId(id);

/** Returns the reservations and the members that serve the etcd API. A removed one is listed while it votes. */
export function listEtcdMembers(
  state: TreeState,
  roster: Roster = readRoster(state),
): ListedMember[] {
  const { membership } = state;
  const members = [...membership.addresses.keys()]
    .filter((id) => isVoter(membership, id) || !roster.removedNodeIds.includes(id))
    .flatMap((id) => describeNode(state, roster, id) ?? []);
  const reservations = roster.entries
    .filter(({ nodeId }) => nodeId === null)
    .map(describeUnstarted);
  return [...members, ...reservations].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Returns the listed peer URLs, except those whose scheme is only inferred from a client URL. */
export function listDeclaredPeerUrls(state: TreeState): string[] {
  const roster = readRoster(state);
  const reserved = roster.entries.flatMap(({ nodeId, peerUrls }) =>
    nodeId === null ? peerUrls : [],
  );
  const ids = [...state.membership.addresses.keys()];
  return [...ids.flatMap((id) => readDeclaredPeerUrls(state, roster, id)), ...reserved];
}

export function readDeclaredPeerUrls(
  state: TreeState,
  roster: Roster,
  id: NodeId,
): readonly string[] {
  const entry = findEntry(roster, id);
  return entry && !hasMoved(entry, getAddress(state, id))
    ? entry.peerUrls
    : readPublishedLines(state, id, 'etcd-peer-urls');
}

export function describeUnstarted({
  addedAs,
  memberId,
  nodeId,
  peerUrls,
}: RosterEntry): ListedMember {
  const isLearner = addedAs === 'learner';
  return { id: memberId, nodeId, name: '', peerUrls, clientUrls: [], isLearner };
}

function describeNode(state: TreeState, roster: Roster, nodeId: NodeId): ListedMember | null {
  const read = (name: string): string[] => readPublishedLines(state, nodeId, name);
  const entry = findEntry(roster, nodeId);
  const isLearner = !isVoter(state.membership, nodeId);
  const [url] = read('etcd');
  if (url === undefined) return entry ? { ...describeUnstarted(entry), isLearner } : null;
  const scheme = url.startsWith('https:') ? 'https' : 'http';
  const [peerUrl = `${scheme}://${state.membership.addresses.get(nodeId)}`, ...more] =
    readDeclaredPeerUrls(state, roster, nodeId);
  return {
    id: getMemberId(roster, nodeId),
    nodeId,
    name: read('etcd-name')[0] ?? nodeId,
    peerUrls: [peerUrl, ...more],
    clientUrls: [url, ...read('etcd-more-urls')],
    isLearner,
  };
}

const hasMoved = ({ addressWhenListed, peerUrls }: RosterEntry, address: string): boolean =>
  address !== addressWhenListed && !listPeerAddresses(peerUrls).includes(address);
