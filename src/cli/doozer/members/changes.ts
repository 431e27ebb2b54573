import { ClusterError, majority, type NodeId, timerMsMax } from '../../../base/index.ts';
import { parseAddress } from '../../../client/discovery/index.ts';
import type { Client, Health } from '../../../client/index.ts';
import { isUnresponsive, type Pace } from '../../../core/health/index.ts';
import { durationText } from '../../kit/arguments/durations.ts';
import type { Insistence } from '../../kit/insistence.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { formatElapsed } from '../../kit/output/table.ts';
import { queryConnectedNode, withNodeClient } from '../status/survey.ts';
import type { CommandContext } from '../subcommand.ts';

export type Member = Health['members'][number];

/** The directory of voter slots. */
export const slotsDirectory = '/ctl/cal';

/** The default of --timeout for membership changes. */
const defaultChangeTimeoutMs = 15_000;
const pollIntervalMs = 100;
/** A progress message is printed after this long. */
const noteAfterMs = 2000;
/** How long to wait for a leader. This is longer than an election takes. */
const leaderWithinMs = 5000;

/**
 * Returns the leader's view of the cluster, since only the leader knows which members are
 * unresponsive.
 *
 * @throws CliError if no leader responds within `leaderWithinMs`.
 */
export async function getLeaderView(context: CommandContext): Promise<Health> {
  const endMs = performance.now() + leaderWithinMs;
  for (;;) {
    const view = await queryLeader(context);
    if (!(view instanceof Error)) return view;
    if (performance.now() + pollIntervalMs >= endMs) throw view;
    await new Promise((done) => setTimeout(done, pollIntervalMs));
  }
}

/** Queries the leader that the connected node knows of. Returns the error if that fails. */
async function queryLeader(context: CommandContext): Promise<Health | Error> {
  const { health } = await queryConnectedNode(context);
  if (health.role === 'leader') return health;
  const leader = health.members.find(({ id }) => id === health.leader);
  if (leader === undefined) {
    return new CliError(
      'Error: no leader is known, because there is no majority; "doozer status" shows which members are down',
    );
  }
  try {
    const view = await withNodeClient(context, leader.address, (leaderClient) =>
      leaderClient.admin.health(),
    );
    if (view.role === 'leader') return view;
  } catch (error) {
    if (error instanceof ClusterError) return error;
    throw error;
  }
  return new CliError('Error: the leader is changing; try again');
}

/** An error that may resolve itself soon, so `retryWithLeaderView` retries it. */
export class RetryableCliError extends CliError {}

/**
 * Finds a member by id, id prefix or address. After a node is restarted with an empty data
 * directory, two members share its address for a while, and `isLikely` chooses between them.
 *
 * @throws CliError that lists the candidates, or RetryableCliError if the result may change soon.
 */
export function findMember(
  text: string,
  view: Pace & { readonly members: readonly Member[] },
  isLikely: (member: Member) => boolean = () => true,
): Member {
  const { members } = view;
  const wantedAddress = parseAddress(text)?.toLowerCase();
  const exact = members.filter(
    ({ id, address }) => id === text || address.toLowerCase() === wantedAddress,
  );
  const wanted = text.toUpperCase();
  const matches = exact.length > 0 ? exact : members.filter(({ id }) => id.startsWith(wanted));
  const likely = matches.filter(isLikely);
  const [only] = likely.length === 1 ? likely : matches;
  if (only !== undefined && (matches.length === 1 || likely.length === 1) && text !== '')
    return only;
  const list = (some: readonly Member[]) => some.map((it) => formatMember(it, view)).join(', ');
  if (matches.length > 1) {
    const line = `Error: "${text}" is ambiguous: it matches ${list(matches)}`;
    throw exact.length > 0 ? new RetryableCliError(`${line}; give the id`) : new CliError(line);
  }
  const line = `Error: no member "${text}"; the members are ${list(members)} (replicas are not members)`;
  throw /[.:]|^.{16}$/.test(text) ? new RetryableCliError(line) : new CliError(line);
}

const formatMember = (member: Member, pace: Pace): string => {
  const { address, id, silentMs } = member;
  return `${id} at ${address}${isUnresponsive(member, pace) ? `, unresponsive for ${formatElapsed(silentMs)}` : ''}`;
};

/**
 * Calls `find` with the leader's view, and retries until the timeout while it throws
 * `RetryableCliError`, for example because a new node has not joined yet. Reports on standard error
 * what it is waiting for.
 */
export async function retryWithLeaderView<T>(
  context: CommandContext,
  what: string,
  find: (health: Health) => T,
): Promise<T> {
  const withinMs = changeTimeoutMs(context);
  const endMs = performance.now() + withinMs;
  for (let isReported = false; ; isReported = true) {
    const health = await getLeaderView(context);
    try {
      return find(health);
    } catch (error) {
      if (!(error instanceof RetryableCliError)) throw error;
      if (!isReported)
        context.printNotice(`doozer: waiting for ${what}, up to ${durationText(withinMs)}`);
      if (performance.now() + pollIntervalMs >= endMs) throw error;
    }
    await new Promise((done) => setTimeout(done, pollIntervalMs));
  }
}

const changeTimeoutMs = ({ timeoutMs }: CommandContext): number =>
  timeoutMs === 0 ? defaultChangeTimeoutMs : timeoutMs;

/**
 * Checks that a majority of the future voters responds, since the cluster would otherwise become
 * unavailable.
 *
 * @throws CliError that names the unresponsive voters.
 */
export function checkQuorum(
  what: string,
  voters: readonly Member[],
  pace: Pace,
  { lifts, optionFor }: Insistence,
): void {
  if (voters.length === 0) throw new CliError(`Error: cannot ${what}: no voters would remain`);
  const responsive = voters.filter((voter) => !isUnresponsive(voter, pace));
  const needed = majority(voters.length);
  if (lifts('no-majority') || responsive.length >= needed) return;
  const silent = voters
    .filter((voter) => isUnresponsive(voter, pace))
    .map(({ id, address }) => `${id} at ${address}`);
  throw new CliError(
    `Error: cannot ${what}: ${needed} of the resulting ${voters.length} voters must respond, but ${silent.join(', ')} ${silent.length === 1 ? 'is' : 'are'} unresponsive; use ${optionFor('no-majority')} to try anyway`,
  );
}

/** Prints a membership change, and warns if it leaves exactly two voters, unless `mayWarn` is false. */
export async function printChange(
  { printNotice, print }: CommandContext,
  after: Health,
  line: string,
  change: { readonly [key: string]: string | null },
  mayWarn = true,
): Promise<undefined> {
  const voters = getVoters(after).length;
  await print(`${line}\n`, { ...change, voters });
  if (voters === 2 && mayWarn)
    printNotice('Two voters cannot tolerate a failure: writes stop if either one is lost.');
}

/**
 * Polls the connected node until `holds` is true for its view of the cluster.
 *
 * @throws CliError with effect `unknown` on timeout, since the change may still happen.
 */
export async function waitUntil(
  context: CommandContext,
  what: string,
  holds: (health: Health) => boolean,
): Promise<Health> {
  const withinMs = changeTimeoutMs(context);
  const startMs = performance.now();
  const endMs = startMs + withinMs;
  let isReported = false;
  const client = await context.connect();
  for (;;) {
    const leftMs = endMs - performance.now();
    const health = leftMs <= 0 ? null : await healthWithin(client, leftMs);
    if (health !== null && holds(health)) return health;
    if (!isReported && performance.now() - startMs >= noteAfterMs) {
      context.printNotice(`doozer: waiting for ${what}, up to ${durationText(withinMs)}`);
      isReported = true;
    }
    if (performance.now() + pollIntervalMs >= endMs) {
      throw new CliError(
        `Error: ${what} has not taken effect within ${durationText(withinMs)}, but still may; see "doozer status"`,
        undefined,
        { effect: 'unknown' },
      );
    }
    await new Promise((done) => setTimeout(done, pollIntervalMs));
  }
}

/**
 * Returns `null` on failure, since a node may not respond during a leader change. The caller
 * retries.
 */
const healthWithin = (client: Client, timeoutMs: number): Promise<Health | null> =>
  client.admin
    .health({ timeoutMs: Math.min(Math.max(1, timeoutMs), timerMsMax) })
    .catch(() => null);

export const isVoterIn = (health: Health, id: string): boolean =>
  health.members.some((member) => member.id === id && member.part === 'voter');

export const getVoters = (health: Health): Member[] =>
  health.members.filter(({ part }) => part === 'voter');

/**
 * Transfers leadership and waits until `to`, or any other node if it is `null`, is the leader.
 *
 * @throws the errors of `Client.transferLeadership`, or CliError on timeout.
 */
export async function transferAndWait(
  context: CommandContext,
  from: NodeId,
  to: NodeId | null,
): Promise<Health> {
  const client = await context.connect();
  await client.admin.transferLeadership(to);
  const leads = ({ leader }: Health) =>
    to === null ? leader !== null && leader !== from : leader === to;
  return waitUntil(context, 'the transfer', leads);
}
