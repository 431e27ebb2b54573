// Reads the reports through the page's own connection and routes.

import { readTimesLeft } from '../../operations/leases.ts';
import type { HealthResponse, NodeResponse } from '../../operations/status/survey.ts';
import { getJson } from '../api.ts';
import type { Report, ReportQuery } from '../reports/types.ts';
import { isRestricted } from '../session.ts';
import { type ClusterFacts, readFacts } from './cluster-facts.ts';
import { getReader, withReader } from './connection.ts';
import { listShownLeases, openReport } from './report-reader.ts';

export function openReportReader(query: ReportQuery) {
  const client = getReader();
  const listLockDirectories = () => getJson<string[]>('/$lock-directories');
  return {
    read: openReport({ client, isRestricted: isRestricted(), listLockDirectories }, query),
    readTimesLeft: (report: Report) => readTimesLeft(client, [...new Set(listShownLeases(report))]),
  };
}

/** The page dials only its own node, which relays the reports of the others. */
async function queryThroughNode(address: string): Promise<NodeResponse> {
  const relayed = await getJson<Omit<HealthResponse, 'kind'> | null>(
    `/$health?address=${encodeURIComponent(address)}`,
  );
  return relayed === null
    ? { kind: 'none', reason: 'this node gets no response' }
    : { kind: 'health', ...relayed };
}

export const readClusterFacts = (): Promise<ClusterFacts> =>
  withReader((client) => readFacts(client, queryThroughNode));
