// The cluster interface shared by doozer and the other systems.
import { readMemory, sum } from '../kernel.mjs';

export const memberCount = 3;

/**
 * @param deps { system, addresses, members, leader, healthy, startMember }. `members` are
 * processes. `leader()` resolves with the leader's index, and `healthy()` once all members serve.
 * `startMember(index)` starts a member on its existing data.
 */
export function createCluster(parts) {
  const { members, startMember } = parts;
  return {
    ...parts,
    pids: () => members.map(({ pid }) => pid),
    rssMb: () => Math.round(sum(members.map(({ pid }) => readMemory(pid).rssMb)) / members.length),
    signal: (index, name) => members[index].signal(name),
    restart: async (index) => {
      await members[index].kill();
      members[index] = startMember(index);
    },
    end: async () => {
      await Promise.all(members.map((member) => member.end()));
    },
  };
}

/** Kills the members started so far if `starting` fails. */
export async function killOnFailure(members, starting) {
  try {
    return await starting();
  } catch (error) {
    await Promise.all(members.map((member) => member.kill()));
    throw error;
  }
}
