import { ClusterError, decodeUtf8 } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import type { ClusterSurvey } from '../../../operations/status/survey.ts';
import {
  listBlockingReplicas,
  listOlderMembers,
} from '../../../operations/status/upgrade-blockers.ts';
import { surveyCluster } from '../status/survey.ts';
import type { Action, CommandContext } from '../subcommand.ts';
import { getLeaderView } from './changes.ts';

/** Orders releases by their major and minor version. It is NaN for any other text. */
function toReleaseNumber(version: string): number {
  const [, major, minor] = /^(\d+)\.(\d+)\./.exec(version) ?? [];
  return Number(major) * 1_000_000 + Number(minor);
}

const refusal = (reasons: readonly string[], advice: string): ClusterError =>
  new ClusterError(
    'ERR_MEMBERSHIP_REFUSED',
    `Cannot finish the upgrade: ${reasons.join(', ')}; ${advice}`,
  );

/** A node of an older release would report success, but only raise the cluster to its own version. */
async function checkRelease(client: Client): Promise<void> {
  const { members, nodeId, address, version } = await client.admin.health();
  const nodes = [{ id: nodeId, address, version }];
  for (const member of members.filter(({ id }) => id !== nodeId)) {
    const file = await client.get(nodeFile(member.id, 'version'));
    if (file !== null) nodes.push({ ...member, version: decodeUtf8(file.body) });
  }
  const isOlder = (release: string): boolean =>
    nodes.some((other) => toReleaseNumber(other.version) > toReleaseNumber(release));
  if (!isOlder(version)) return;
  const reasons = nodes
    .filter((node) => isOlder(node.version))
    .map((node) => `${node.id} at ${node.address} runs the older release ${node.version}`);
  throw refusal(reasons, 'upgrade or remove it, then retry');
}

/** Queries all nodes, and warns of members whose replicas cannot be listed. */
async function surveyNodes(context: CommandContext): Promise<ClusterSurvey> {
  const found = await surveyCluster(context);
  if (found.isConnectedToOtherCluster === true) {
    const message =
      'Cannot finish the upgrade: the addresses lead to more than one cluster; "doozer status" lists them';
    throw new ClusterError('ERR_WRONG_CLUSTER', message);
  }
  for (const { address } of found.freshestHealth.members) {
    const answer = found.responsesByAddress.get(address);
    if (answer?.kind !== 'none') continue;
    context.printNotice(`doozer: cannot check the replicas of ${address}: ${answer.reason}`);
  }
  return found;
}

/** Returns true if a request to finish the upgrade would change the behaviour version. */
async function wouldTakeEffect(context: CommandContext, client: Client): Promise<boolean> {
  // A replica forwards the request to the leader.
  const health = await client.admin.health();
  return (health.replica ? await getLeaderView(context) : health).upgradeWaits === true;
}

const replicaAdvice =
  'upgrade or stop these nodes, or use --force to let the replicas stop serving';

export const finishUpgrade: Action = async (context) => {
  const client = await context.connect();
  const found = context.lifts('old-replicas') ? null : await surveyNodes(context);
  const replicas = found === null ? [] : listBlockingReplicas(found);
  if (found !== null && replicas.length > 0 && (await wouldTakeEffect(context, client))) {
    throw refusal([...listOlderMembers(found), ...replicas], replicaAdvice);
  }
  try {
    await checkRelease(client);
    await client.admin.finishUpgrade();
  } catch (error) {
    const isRefusal = error instanceof ClusterError && error.code === 'ERR_MEMBERSHIP_REFUSED';
    if (!isRefusal || replicas.length === 0) throw error;
    throw new ClusterError(error.code, `${error.message}. Also, ${replicas.join(', ')}`);
  }
  await context.print('the upgrade is finished\n', { finished: true });
};
