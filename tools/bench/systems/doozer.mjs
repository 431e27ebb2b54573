// Starts a doozer cluster on loopback, with three voters by default.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { answers, connectTo, freeAddress, startNode, until } from '../nodes.mjs';
import { clusterOf, count, orEnd } from './cluster.mjs';

/**
 * @param plan { folder, doozerd?, nodeArgs?, env?, args?, voters?, first? }. `doozerd` is the
 * build's launcher, and `args` are flags for every node. `first` is { address, data } if the first
 * node starts on existing data.
 */
export async function startDoozer(plan) {
  const { folder, doozerd, nodeArgs = [], env = {}, args = [], voters = count } = plan;
  mkdirSync(folder, { recursive: true });
  const addresses = [plan.first?.address ?? (await freeAddress())];
  while (addresses.length < voters) addresses.push(await freeAddress());
  const members = [];
  const startMember = (place) => {
    const data = (place === 0 ? plan.first?.data : undefined) ?? join(folder, `n${place}`);
    const more = place === 0 ? [] : ['-a', addresses[0]];
    const address = addresses[place];
    const words = [...args, ...more];
    return startNode({ folder, address, data, args: words, doozerd, nodeArgs, env });
  };
  const healthy = async () => {
    for (const [place, member] of members.entries()) await answers(member, addresses[place]);
  };
  return await orEnd(members, async () => {
    members.push(startMember(0));
    await answers(members[0], addresses[0]);
    for (let place = 1; place < voters; place++) members.push(startMember(place));
    await healthy();
    await giveVotes(addresses[0], voters);
    const leader = () => leaderAmong(addresses);
    return clusterOf({ system: 'doozer', addresses, members, leader, healthy, startMember });
  });
}

/** Creates a slot for each additional voter and waits until a node holds it. */
async function giveVotes(address, voters) {
  const client = await connectTo(address);
  try {
    for (let slot = 1; slot < voters; slot++) {
      await client.set(`/ctl/cal/${slot}`, '', -1);
      await until(`no node took slot ${slot}`, async () => {
        const file = await client.get(`/ctl/cal/${slot}`);
        return (file?.body.length ?? 0) > 0;
      });
    }
  } finally {
    await client.close();
  }
}

/** Returns the index of the leader's address. */
export async function leaderAmong(addresses) {
  const client = await connectTo(...addresses);
  try {
    let place = -1;
    await until('no leader was elected', async () => {
      const { leader } = await client.status();
      const { membership } = await client.members();
      place = addresses.indexOf(membership.addresses.get(leader));
      return place >= 0;
    });
    return place;
  } finally {
    await client.close();
  }
}
