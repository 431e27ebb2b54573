import type { Report, ReportQuery } from '../../../../../src/server/api/web/reports/types.ts';
import type { FakePage, LiveViewFixture } from './page.ts';

/** Subscribes to a report, and returns a function that reads its latest version. */
export async function openReport<Name extends Report['name']>(
  served: LiveViewFixture,
  query: Partial<ReportQuery> & { name: Name },
  page: FakePage = served.page(),
): Promise<() => Extract<Report, { name: Name }>> {
  page.forget();
  page.ask({ kind: 'report', query });
  for (let i = 0; i < 100 && page.all('report').length === 0; i++) await served.pass();
  return () => page.last('report').report as Extract<Report, { name: Name }>;
}
