import type { Client } from '../../client/index.ts';
import { type ClusterStatus, type StatusProblem, summariseCluster } from './cluster-status.ts';
import { checkFiles, type FileCheck } from './invalid-files.ts';
import { readJobAttention } from './job-attention.ts';
import { addRecordedReplicas } from './missing-replicas.ts';
import { oldSecretsOfClients } from './old-secrets.ts';
import { type ClusterSurvey, type NodeSource, surveyNodes } from './survey.ts';
import { addWaitingRuns } from './waiting-runs.ts';

function addFileProblems(nodes: ClusterStatus, files: FileCheck): ClusterStatus {
  const { clients, invalidCount: count, problems } = files;
  const invalid = `${count} access or route ${count === 1 ? 'file is' : 'files are'} invalid`;
  return {
    ...nodes,
    ...(count > 0 && { verdict: 'degraded', why: [...nodes.why, invalid] }),
    problems: [...nodes.problems, ...problems],
    warnings: [...nodes.warnings, ...files.warnings],
    oldSecrets: [...nodes.oldSecrets, ...oldSecretsOfClients(clients)],
  };
}

/**
 * Merges problems with the same cause and remedy into one that lists all the affected addresses.
 */
export function groupProblems(problems: readonly StatusProblem[]) {
  const found = new Map<string, StatusProblem[]>();
  for (const problem of problems) {
    const key = `${problem.cause}\n${problem.next}`;
    found.set(key, [...(found.get(key) ?? []), problem]);
  }
  return [...found.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    return [{ ...first, at: [first, ...others].flatMap(({ at }) => at ?? []) }];
  });
}

type StatusOptions = {
  /** Returns a problem of the caller's own addresses. It does not affect the verdict. */
  readonly checkAddresses?: (survey: ClusterSurvey, status: ClusterStatus) => StatusProblem | null;
};

/** Judges the cluster by the reports of its nodes, and by the files that the client may read. @throws if no node responds. */
export async function readStatus(
  client: Client,
  source: NodeSource,
  { checkAddresses }: StatusOptions = {},
): Promise<ClusterStatus> {
  const survey = await addRecordedReplicas(source, await surveyNodes(source));
  const summary = summariseCluster(survey);
  const problem = checkAddresses?.(survey, summary);
  const nodes = problem ? { ...summary, problems: [...summary.problems, problem] } : summary;
  // Files cannot be read without a leader.
  if (!nodes.writes || survey.isConnectedToOtherCluster === true) return nodes;
  const [files, jobs] = await Promise.all([
    checkFiles(client),
    readJobAttention(client, Date.now()),
  ]);
  return addWaitingRuns(client, addFileProblems({ ...nodes, jobs }, files));
}
