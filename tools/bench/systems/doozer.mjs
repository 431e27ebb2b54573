// Starts a doozer cluster on loopback, with three voters by default.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { poll, rejectUnknownOptions } from '../../lib/rig.mjs';
import { connectWithSecret, freeAddress, startNode, waitUntilServing } from '../nodes.mjs';
import { createCluster, killOnFailure, memberCount } from './cluster.mjs';

const planOptions = 'folder doozerd nodeArgs env args voters first etcd secret via'.split(' ');

/**
 * @param plan { folder, doozerd?, nodeArgs?, env?, args?, voters?, first?, etcd?, secret?, via? }. `doozerd` is
 * the build's launcher, and `args` are flags for every node. `first` is { address, data } if the first
 * node starts on existing data. With `etcd`, the nodes serve the etcd API on `etcdAddresses`. `via` is a
 * command prefix.
 */
export async function startDoozer(plan) {
  const { folder, doozerd, nodeArgs = [], args = [], voters = memberCount, secret } = plan;
  rejectUnknownOptions(plan, planOptions);
  const env = { ...plan.env, ...(secret && { DOOZERD_SECRET: secret }) };
  mkdirSync(folder, { recursive: true });
  const addresses = [plan.first?.address ?? (await freeAddress())];
  while (addresses.length < voters) addresses.push(await freeAddress());
  const etcdAddresses = [];
  while (plan.etcd && etcdAddresses.length < voters) etcdAddresses.push(await freeAddress());
  const members = [];
  const startMember = (index) => {
    const data = (index === 0 ? plan.first?.data : undefined) ?? join(folder, `n${index}`);
    const more = index === 0 ? [] : ['-a', addresses[0]];
    const address = addresses[index];
    const words = [...args, ...more, ...(plan.etcd ? ['--etcd', etcdAddresses[index]] : [])];
    return startNode({ folder, address, data, args: words, doozerd, nodeArgs, env, via: plan.via });
  };
  const healthy = async () => {
    for (const [index, member] of members.entries())
      await waitUntilServing(member, addresses[index], secret);
  };
  const addMember = async () => {
    addresses.push(await freeAddress());
    if (plan.etcd) etcdAddresses.push(await freeAddress());
    members.push(startMember(members.length));
  };
  return await killOnFailure(members, async () => {
    members.push(startMember(0));
    await waitUntilServing(members[0], addresses[0], secret);
    for (let index = 1; index < voters; index++) members.push(startMember(index));
    await healthy();
    await addVoters(addresses[0], voters, secret);
    const leader = () => findLeader(addresses, secret);
    for (const address of etcdAddresses) await waitForEtcdApi(address);
    const parts = { addresses, etcdAddresses, members, leader, healthy, startMember };
    return createCluster({ system: 'doozer', addMember, ...parts });
  });
}

export const waitForEtcdApi = (address) =>
  poll(`${address} to serve the etcd API`, async () => {
    const response = await fetch(`http://${address}/health`);
    return (await response.json()).health === 'true';
  });

/** Creates a slot for each additional voter and waits until a node holds it. */
async function addVoters(address, voters, secret) {
  const client = await connectWithSecret(secret, [address]);
  try {
    for (let slot = 1; slot < voters; slot++) {
      await client.set(`/ctl/cal/${slot}`, '');
      await poll(`a node to take slot ${slot}`, async () => {
        const file = await client.get(`/ctl/cal/${slot}`);
        return (file?.body.length ?? 0) > 0;
      });
    }
  } finally {
    await client.close();
  }
}

/** Returns the index of the leader's address. */
export async function findLeader(addresses, secret) {
  const client = await connectWithSecret(secret, addresses);
  try {
    let index = -1;
    await poll('a leader', async () => {
      const { leader } = await client.admin.status();
      const { membership } = await client.admin.members();
      index = addresses.indexOf(membership.addresses.get(leader));
      return index >= 0;
    });
    return index;
  } finally {
    await client.close();
  }
}
