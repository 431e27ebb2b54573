/** @import { PageContext } from './report-parts.js' */

import { html } from '../html.js';
import { renderCluster } from './cluster.js';
import { renderLease, renderLeases } from './leases.js';
import { renderLock, renderLocks } from './locks.js';
import { reportPages } from './reports.js';
import { renderRoutes, renderService, renderServices } from './services.js';
import { renderUsage } from './usage.js';

/** @type {Record<PageContext['query']['name'], (context: PageContext, report: any) => unknown>} */
const renderers = {
  services: renderServices,
  service: renderService,
  routes: renderRoutes,
  locks: renderLocks,
  lock: renderLock,
  leases: renderLeases,
  lease: renderLease,
  cluster: renderCluster,
  usage: renderUsage,
};

/**
 * The Services, Locks or Cluster page.
 * @param {PageContext & { navigate: (url: string) => void }} props
 */
export function ReportView({ navigate, ...context }) {
  const { query, open, refine } = context;
  const onClick = (/** @type {MouseEvent} */ event) => {
    const link = /** @type {Element} */ (event.target).closest('a');
    if (link === null || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    navigate(link.href);
  };
  const onKeyDown = (/** @type {KeyboardEvent} */ event) => {
    if (event.key === 'Escape' && event.target instanceof HTMLInputElement) refine({ search: '' });
    else moveFocus(event);
  };
  // A new key scrolls to the top, which is where a table starts on all pages but the cluster's.
  const key = query.name === 'cluster' ? '' : `${query.name} ${query.subject} ${query.after}`;
  return html`
    <main key=${key} class=${`report ${reportPages[query.name].section}`} onClick=${onClick} onKeyDown=${onKeyDown}>
      ${renderers[query.name](context, open.report)}
    </main>`;
}

/**
 * Moves the focus between the search field and the first control of each row.
 * @param {KeyboardEvent} event
 */
function moveFocus(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
  const stops = [...document.querySelectorAll('.search, .rows tbody tr:has(a, button)')];
  const index = stops.findIndex((stop) => stop.contains(document.activeElement));
  /** @type {HTMLElement | null | undefined} */
  const control = index < 0 ? null : stops[index + step]?.querySelector('input, a, button');
  if (!control) return;
  event.preventDefault();
  control.focus();
}
