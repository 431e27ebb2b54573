// Finds the values of which no member has a copy.
import { setTimeout as delay } from 'node:timers/promises';
import { ClusterError, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { collectHealth } from '../../../operations/status/survey.ts';
import type { LostValue, LostValuesPage } from '../../../protocol/native/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { surveyMembers, withNodeClient } from '../status/survey.ts';
import type { CommandContext } from '../subcommand.ts';

export type Losses = {
  readonly values: readonly LostValue[];
  /** The reasons why a copy may still exist, or why more may be lost. */
  readonly doubts: readonly string[];
  /** The members that responded and still have damaged values. */
  readonly damagedMembers: readonly string[];
  readonly blocksLog: boolean;
  /** True if `values` may include keys that have been written again. */
  readonly isOutdated: boolean;
  readonly replicas: readonly string[];
};

const pollMs = 100;
const callOptions = { timeoutMs: 30_000 };
const catchUpMsMax = 30_000;
/** If the check has repaired the value that blocks the log, the next attempt to apply it succeeds. */
const unblockMsMax = 2 * limits.valueRepairWaitMs;

/** @param scope  `all` makes each member read all of its values first. */
export async function findLosses(context: CommandContext, scope: 'all' | 'lost'): Promise<Losses> {
  const survey = await surveyMembers(context);
  if (survey.isConnectedToOtherCluster === true)
    throw new CliError(
      'Error: the addresses lead to more than one cluster; "doozer status" lists them',
    );
  const { freshestHealth: leader, responsesByAddress } = survey;
  const doubts: string[] = [];
  const damagedMembers: string[] = [];
  const noteResult = (address: string, { isRepairing, pending, total }: LostValuesPage): void => {
    doubts.push(...pending.map((reason) => `${address}: ${reason}`));
    if (isRepairing || total > 0) damagedMembers.push(address);
  };
  return withProgress(context.terminal, async (show) => {
    const onWait = (): void => show(() => 'verifying values and searching for copies');
    const checkFollower = async (address: string): Promise<void> => {
      try {
        const response = responsesByAddress.get(address);
        if (response?.kind === 'none') throw new ClusterError('ERR_UNREACHABLE', response.reason);
        noteResult(
          address,
          await withNodeClient(context, address, (it) => recheck(it, scope, onWait)),
        );
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        doubts.push(`cannot check the member at ${address}: ${error.message}`);
      }
    };
    const followers = leader.members.filter(({ id }) => id !== leader.nodeId);
    await Promise.all(followers.map(({ address }) => checkFollower(address)));
    // The leader comes last, so that it can fetch whatever the others have found.
    const { page, isOutdated } = await withNodeClient(context, leader.address, (client) =>
      recheckLeader(client, scope, leader.commitIndex, onWait),
    ).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
      throw new CliError(`Error: cannot check the member at ${leader.address}: ${error.message}`);
    });
    noteResult(leader.address, page);
    if (isOutdated)
      doubts.push(
        `the member at ${leader.address} has not applied the latest writes, so the list may be outdated`,
      );
    if (leader.role !== 'leader') doubts.push('the cluster has no leader');
    const spares = leader.members.filter(({ slot }) => slot === null);
    if (page.total > 0 && leader.emptySlots.length > spares.length)
      doubts.push(
        "a voter's slot is empty, and a removed member may have copies; start it with its data directory, or start its replacement",
      );
    const listed = collectHealth(responsesByAddress).flatMap(({ replicas }) => replicas ?? []);
    const replicas = [...new Set(listed.map(({ address }) => address))];
    const { values, blocksLog } = page;
    return { values, doubts, damagedMembers, blocksLog, isOutdated, replicas };
  });
}

/** A repair can delay the leader, so that a follower acknowledges a write before the leader applies it. */
async function recheckLeader(
  client: Client,
  scope: 'all' | 'lost',
  commitIndex: number,
  onWait: () => void,
): Promise<{ readonly page: LostValuesPage; readonly isOutdated: boolean }> {
  const isBehind = async (): Promise<boolean> =>
    (await client.admin.health(callOptions)).appliedIndex < commitIndex;
  let isOutdated = await isBehind();
  let page = await recheck(client, scope, onWait);
  if (isOutdated) {
    const deadlineMs = performance.now() + (page.blocksLog ? unblockMsMax : catchUpMsMax);
    do {
      onWait();
      await delay(pollMs);
      isOutdated = await isBehind();
    } while (isOutdated && performance.now() < deadlineMs);
    page = await recheck(client, 'lost', onWait);
  }
  return { page: await readAllPages(client, page), isOutdated };
}

async function recheck(
  { admin }: Client,
  scope: 'all' | 'lost',
  onWait: () => void,
): Promise<LostValuesPage> {
  let page = await admin.lostValues({ recheck: scope, from: 0 }, callOptions);
  while (page.isBusy) {
    onWait();
    await delay(pollMs);
    page = await admin.lostValues({ recheck: 'none', from: 0 }, callOptions);
  }
  return page;
}

/** Starts again if the list changes meanwhile. */
async function readAllPages({ admin }: Client, first: LostValuesPage): Promise<LostValuesPage> {
  let [values, page] = [[...first.values], first];
  while (values.length < page.total) {
    const { total } = page;
    page = await admin.lostValues({ recheck: 'none', from: values.length }, callOptions);
    if (page.total === total) values.push(...page.values);
    else values = [];
  }
  return { ...page, values };
}
