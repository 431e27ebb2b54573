import type { Report, ReportQuery } from '../reports/types.ts';
import { openCluster } from './cluster.ts';
import { openJobs } from './jobs.ts';
import { openLeases } from './leases.ts';
import { openLocks } from './locks.ts';
import type { ReportReader, ReportSource } from './report-source.ts';
import { openServices } from './services.ts';
import { openUsage } from './usage.ts';

/** Returns the reader for a query, and for any other with the same name and subject. */
export function openReport(source: ReportSource, { name, subject }: ReportQuery): ReportReader {
  switch (name) {
    case 'services':
    case 'routes':
      return openServices(source);
    case 'service':
      return openServices(source, subject);
    case 'locks':
    case 'lock':
      return openLocks(source);
    case 'jobs':
    case 'job':
    case 'queue':
      return openJobs(source);
    case 'leases':
    case 'lease':
      return openLeases(source);
    case 'cluster':
      return openCluster(source);
    case 'usage':
      return openUsage(source, subject || '/');
  }
}

/** Returns the leases whose remaining time a report shows. */
export function listShownLeases(report: Report): number[] {
  switch (report.name) {
    case 'locks':
      return report.page.rows.flatMap(({ holder }) => holder.lease ?? []);
    case 'lock':
      return report.page.rows.flatMap(({ lease }) => lease ?? []);
    case 'leases':
      return report.page.rows.map(({ id }) => id);
    case 'lease':
      return report.lease === null ? [] : [report.lease.id];
    default:
      return [];
  }
}
