// The procedures that several scenarios share. Unlike the steps of a sequence, they must succeed.

import { randomUUID } from 'node:crypto';
import { errorMessage } from '../../../src/base/index.ts';
import type { Cluster, Machines, Snapshot } from '../../support/etcd/cluster.ts';
import { type Flags, parseInitialFlags } from '../../support/etcd/launch.ts';
import type { Member } from '../../support/etcd/member.ts';
import { expect } from '../../support/wait.ts';

/** Starts with stopped machines, and must end with at least three voters. */
export type Scenario = (cluster: Cluster, ...machines: Machines) => Promise<void>;
export type Scenarios = Readonly<Record<string, Scenario>>;

/** The time that an operator takes to reach the next machine. */
export const nextMachineMs = 3000;

export async function bootstrap(cluster: Cluster, flags: Flags = {}): Promise<void> {
  cluster.setFlags(flags);
  await cluster.startAndWait(...cluster.founders);
  await cluster.write();
}

/** Restarts a member. The others must accept a write meanwhile. */
export async function restart(cluster: Cluster, member: Member): Promise<void> {
  await member.stop();
  await cluster.write();
  await cluster.startAndWait(member);
}

export async function add(
  cluster: Cluster,
  member: Member,
  ...options: readonly string[]
): Promise<void> {
  const args = ['member', 'add', member.name, `--peer-urls=${member.peerUrl}`, ...options];
  member.initialFlags = parseInitialFlags(await cluster.etcdctl(args));
}

export async function grow(cluster: Cluster, ...members: readonly Member[]): Promise<void> {
  for (const member of members) {
    await add(cluster, member);
    await cluster.startAndWait(member);
  }
}

export async function remove(cluster: Cluster, member: Member): Promise<void> {
  const others = cluster.running.filter((other) => other !== member);
  await cluster.etcdctl(['member', 'remove', await cluster.findId(member)], others);
  await expectExit(cluster, member);
}

export async function replace(cluster: Cluster, member: Member): Promise<void> {
  await cluster.wipe(member);
  await cluster.write();
  await remove(cluster, member);
  await grow(cluster, member);
}

/** Runs `member update`, and changes the URL on which the member listens from its next start. */
export async function updatePeerUrl(cluster: Cluster, member: Member, url: string): Promise<void> {
  await cluster.etcdctl(['member', 'update', await cluster.findId(member), `--peer-urls=${url}`]);
  member.peerUrl = url;
}

export async function moveLeader(cluster: Cluster, member: Member): Promise<void> {
  await cluster.etcdctl(['move-leader', await cluster.findId(member)]);
}

/** Each restore needs a new token, or etcd's members would contact the old cluster. */
export const createToken = (): Flags => ({ 'initial-cluster-token': randomUUID() });

/** Wipes all machines, and restores the snapshot on `members` without starting them. */
export async function restoreAll(
  cluster: Cluster,
  snapshot: Snapshot,
  members: readonly Member[] = cluster.founders,
  flags: Flags = {},
): Promise<void> {
  await cluster.wipe(...cluster.machines);
  const all = { ...createToken(), ...flags };
  for (const member of members) await cluster.restore(member, snapshot, members, all);
}

export async function readRevision(cluster: Cluster): Promise<number> {
  return JSON.parse(await cluster.etcdctl(['get', 'any', '-w', 'json'])).header.revision;
}

export async function expectExit(cluster: Cluster, member: Member): Promise<void> {
  await cluster.waitFor(`${member.name} to exit`, () => member.program === null);
  await member.stop();
}

export async function expectError(command: Promise<unknown>, error: RegExp): Promise<void> {
  const outcome = await command.then(() => 'success', errorMessage);
  expect(error.test(outcome), `the error ${error}, but got: ${outcome}`);
}

/** Returns the response of the JSON gateway. @throws with the response if the call fails. */
export async function callGateway(
  member: Member,
  path: string,
  request: object,
  token?: string,
): Promise<string> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, {
    method: 'POST',
    body: JSON.stringify(request),
    headers: token === undefined ? {} : { authorization: token },
    signal: AbortSignal.timeout(30_000),
  });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}
