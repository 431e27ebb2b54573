// The cluster interface shared by doozer, etcd and ZooKeeper.
import { memoryOf, sum } from '../kernel.mjs';

export const count = 3;

/**
 * @param deps { system, addresses, members, leader, healthy, startMember }. `members` are
 * processes. `leader()` resolves with the leader's index, and `healthy()` once all members serve.
 * `startMember(index)` starts a member on its existing data.
 */
export function clusterOf(parts) {
  const { members, startMember } = parts;
  return {
    ...parts,
    pids: () => members.map(({ pid }) => pid),
    rssMb: () => Math.round(sum(members.map(({ pid }) => memoryOf(pid).rssMb)) / members.length),
    signal: (place, name) => members[place].signal(name),
    restart: async (place) => {
      await members[place].kill();
      members[place] = startMember(place);
    },
    end: async () => {
      await Promise.all(members.map((member) => member.end()));
    },
  };
}

/** Kills the members started so far if `starting` fails. */
export async function orEnd(members, starting) {
  try {
    return await starting();
  } catch (error) {
    await Promise.all(members.map((member) => member.kill()));
    throw error;
  }
}
