import type { ComponentChildren } from 'preact';
import { isPlainClick } from '../link.tsx';
import { renderCluster } from './cluster.tsx';
import { renderJob, renderJobs } from './jobs.tsx';
import { renderLease, renderLeases } from './leases.tsx';
import { renderLock, renderLocks } from './locks.tsx';
import { renderQueue } from './queue.tsx';
import type { PageContext, ReportOf } from './report-parts.tsx';
import { reportPages } from './reports.ts';
import { renderRoutes, renderService, renderServices } from './services.tsx';
import type { ReportName } from './types.ts';
import { renderUsage } from './usage.tsx';

type Renderers = {
  readonly [Name in ReportName]: (
    context: PageContext,
    report: ReportOf<Name> | null,
  ) => ComponentChildren;
};

const renderers: Renderers = {
  services: renderServices,
  service: renderService,
  routes: renderRoutes,
  locks: renderLocks,
  lock: renderLock,
  jobs: renderJobs,
  job: renderJob,
  queue: renderQueue,
  leases: renderLeases,
  lease: renderLease,
  cluster: renderCluster,
  usage: renderUsage,
};

const renderReport = <Name extends ReportName>(name: Name, context: PageContext) =>
  renderers[name](context, context.open.report as ReportOf<Name> | null);

export type ReportViewProps = PageContext & { readonly navigate: (url: string) => void };

/** The Services, Locks or Cluster page. */
export function ReportView({ navigate, ...context }: ReportViewProps) {
  const { query, refine } = context;
  const onClick = (event: MouseEvent) => {
    const link = (event.target as Element).closest('a');
    if (link === null || !isPlainClick(event)) return;
    event.preventDefault();
    navigate(link.href);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape' && event.target instanceof HTMLInputElement) refine({ search: '' });
    else moveFocus(event);
  };
  // A new key scrolls to the top, which is where a table starts on all pages but the cluster's.
  const key = query.name === 'cluster' ? '' : `${query.name} ${query.subject} ${query.after}`;
  return (
    <main
      key={key}
      class={`report ${reportPages[query.name].section}`}
      onClick={onClick}
      onKeyDown={onKeyDown}
    >
      {renderReport(query.name, context)}
    </main>
  );
}

/** Moves the focus between the search field and the first control of each row. */
function moveFocus(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
  const stops = [...document.querySelectorAll('.search, .rows tbody tr:has(a, button)')];
  const index = stops.findIndex((stop) => stop.contains(document.activeElement));
  const control =
    index < 0 ? null : stops[index + step]?.querySelector<HTMLElement>('input, a, button');
  if (!control) return;
  event.preventDefault();
  control.focus();
}
