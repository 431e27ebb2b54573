import type { Membership, NodeId } from '../base/index.ts';
import { assert, limits, listMembers } from '../base/index.ts';
import { list, nodeId, record, text } from './binary.ts';
import { Reader } from './reader.ts';
import { encode } from './writer.ts';

/*
 * The encoding of a membership, little-endian:
 *
 *   u8   format version, 1
 *   u8   flags: 1 joint
 *   u16  count of members, then each, in the order voters, outgoing, learners, learnersNext:
 *          16 bytes of id, u16 length and text of the address
 *   u8   counts of voters, outgoing, learners, learnersNext, parked,
 *        each followed by that many u8 indexes into the list of members
 *
 * Equal memberships have identical encodings, regardless of the order of the address map.
 */
const formatVersion = 1;
const jointFlag = 1;

const addresses = list(record({ id: nodeId, address: text }), limits.membersMax, 'u16');

export function encodeMembership(m: Membership): Uint8Array {
  const members = listMembers(m);
  assert(
    members.length <= limits.membersMax,
    `a membership cannot have more than ${limits.membersMax} members`,
  );
  assert(members.length === m.addresses.size, 'a membership must have one address per member');
  return encode((to) => {
    to.u8(formatVersion);
    to.u8(m.outgoing === null ? 0 : jointFlag);
    addresses.write(
      to,
      members.map((id) => ({ id, address: m.addresses.get(id) ?? '' })),
    );
    for (const list of [m.voters, m.outgoing ?? [], m.learners, m.learnersNext, m.parked]) {
      to.u8(list.length);
      for (const id of list) to.u8(members.indexOf(id));
    }
  });
}

/** @throws ERR_BAD_FRAME unless `bytes` contains exactly one membership. */
export function decodeMembership(bytes: Uint8Array): Membership {
  const reader = new Reader(bytes, 'a membership');
  reader.expectFormat(formatVersion);
  const flags = reader.u8();
  if ((flags & ~jointFlag) !== 0) reader.fail(`unknown flags ${flags}`, 1);
  const pairs = addresses.read(reader);
  const members = pairs.map(({ id }) => id);
  if (new Set(members).size !== members.length) reader.fail('duplicate member');
  const voters = readList(reader, members);
  const outgoing = readList(reader, members);
  const learners = readList(reader, members);
  const learnersNext = readList(reader, members);
  const parked = readList(reader, members);
  reader.expectEnd();
  const joint = (flags & jointFlag) !== 0;
  if (!joint && outgoing.length + learnersNext.length > 0) {
    reader.fail('a final membership cannot have outgoing voters');
  }
  const membership = {
    ...{ voters, outgoing: joint ? outgoing : null, learners, learnersNext, parked },
    addresses: new Map(pairs.map(({ id, address }) => [id, address])),
  };
  if (listMembers(membership).length !== members.length) reader.fail('an address has no member');
  return membership;
}

function readList(reader: Reader, members: readonly NodeId[]): NodeId[] {
  const count = reader.checkItemCount(reader.u8(), 1);
  const list: NodeId[] = [];
  for (let i = 0; i < count; i++) {
    const index = reader.u8();
    list.push(
      members[index] ?? reader.fail(`member index ${index} is out of range`, reader.offset - 1),
    );
  }
  if (new Set(list).size !== count) reader.fail('duplicate member in a list');
  return list;
}
