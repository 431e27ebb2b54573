import type { Client, Health } from '../../client/index.ts';
import { groupProblems, readStatus } from '../../operations/status/read-status.ts';
import type { NodeResponse, NodeSource } from '../../operations/status/survey.ts';
import { type BackupFacts, toBackupFacts } from './backup-facts.ts';

export type ClusterFacts = {
  readonly judgement: {
    readonly verdict: 'healthy' | 'degraded' | 'unhealthy';
    readonly failureTolerance: number;
  };
  readonly members: readonly MemberFacts[];
  readonly emptySlots: readonly string[];
  readonly changePending: boolean;
  readonly alarms: readonly {
    readonly name: string;
    readonly cause: string;
    readonly next: string;
  }[];
  readonly uptimeMs: number;
  readonly diskFreeBytes: number | null;
  readonly dataBytes: number | null;
  readonly memory: { readonly usedBytes: number; readonly quotaBytes: number } | null;
  readonly disk: { readonly usedBytes: number; readonly quotaBytes: number } | null;
  readonly backup: BackupFacts;
};

export type MemberFacts = {
  readonly id: string;
  readonly address: string;
  readonly hostname: string | null;
  readonly version: string | null;
  readonly part: 'leader' | 'voter' | 'spare' | 'parked';
  readonly slot: string | null;
  /** True if it does not respond to this node. */
  readonly isSilent: boolean;
  /** The number of committed entries that the member is missing, or `null` if unknown. */
  readonly lagEntries: number | null;
  /** The time since the leader heard from the member, or `null` if unknown. */
  readonly silentMs: number | null;
};

/** The maximum displayed length of a member's self-reported host name. */
const hostnameLengthMax = 100;

/** Uses only the leader's report. The relayed ones differ in age, which would look like lag during writes. */
function findLag({ commitIndex, members, nodeId }: Health, id: string): number | null {
  if (id === nodeId) return 0;
  const matchedIndex = members.find((member) => member.id === id)?.matchedIndex ?? null;
  return matchedIndex === null ? null : Math.max(0, commitIndex - matchedIndex);
}

/** Returns what `doozer status` finds, and the facts of the page's own node. `query` asks another node. */
export async function readFacts(client: Client, query: NodeSource['query']): Promise<ClusterFacts> {
  const health = await client.admin.health();
  // The other clocks are measured against this one.
  const first = { kind: 'health', health, clockOffset: { aheadMs: 0, uncertaintyMs: 0 } } as const;
  const healths = [health];
  const queryOther = async (address: string): Promise<NodeResponse> => {
    const response = await query(address);
    if (response.kind === 'health') healths.push(response.health);
    return response;
  };
  const status = await readStatus(client, {
    given: [],
    clusterName: null,
    queryFirst: async () => first,
    query: queryOther,
  });
  const files = await client
    .walk('/ctl/node/*/*', { timeoutMs: 2000 })
    .toArray()
    .catch(() => []);
  const textByPath = new Map(
    files.map((file) => [file.path, file.text().slice(0, hostnameLengthMax)]),
  );
  const leader = healths.find(({ nodeId }) => nodeId === status.leader);
  const members = status.members.map(
    ({ address, node, part, reason, silentMs, slot, version }): MemberFacts => ({
      id: node,
      address,
      part,
      slot,
      hostname: textByPath.get(`/ctl/node/${node}/hostname`) ?? null,
      version: version ?? textByPath.get(`/ctl/node/${node}/version`) ?? null,
      isSilent: reason !== null,
      lagEntries: leader && reason === null ? findLag(leader, node) : null,
      silentMs: leader ? silentMs : null,
    }),
  );
  const alarms = groupProblems([...status.problems, ...status.warnings]).map(
    ({ at, cause, name, next }) => ({
      name,
      cause: at.length === 0 ? cause : `at ${at.join(', ')}: ${cause}`,
      next,
    }),
  );
  const { changePending, emptySlots, failureTolerance, verdict } = status;
  return {
    judgement: { verdict, failureTolerance },
    members,
    emptySlots,
    changePending,
    alarms,
    uptimeMs: health.uptimeMs,
    diskFreeBytes: health.diskFreeBytes,
    dataBytes: health.dataBytes,
    memory: health.memory ?? null,
    disk: health.disk ?? null,
    backup: toBackupFacts(
      health,
      healths.slice(1).some(({ backup }) => backup),
    ),
  };
}
