// The roster records what etcd's member calls have requested: reserved places, updated URLs and
// permanent removals. It is an ordinary file, /ctl/roster, and the autopilot makes the membership
// follow it, as it does with the voter slots. Start at `readRoster` and `createRosterWrite`.
//
// A reservation is not a member, so it affects no quorum. The node that takes it keeps its own
// random node id, and inherits only the member id that etcd clients see (invariant E4).
export { toEtcdId } from './ids.ts';
export {
  describeUnstarted,
  findEntry,
  getMemberId,
  type ListedMember,
  listDeclaredPeerUrls,
  listEtcdMembers,
  readDeclaredPeerUrls,
} from './members.ts';
export { listPeerAddresses, normalisePeerUrls } from './peer-urls.ts';
export {
  createReservation,
  createRosterWrite,
  getAddress,
  type Roster,
  readPublishedLines,
  readRoster,
} from './roster.ts';
export { assignSlot, deleteSlot, type SlotWrite } from './slots.ts';
export { formatRoster, parseRoster, type RosterContents, type RosterEntry } from './stored.ts';
