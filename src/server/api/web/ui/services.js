/** @import { InstanceHealth, ListRow, ServiceHealth } from '../messages.ts' */
/** @import { Model } from './model.js' */
/** @import { Item, TreeProps } from './tree.js' */
import { formatDuration, formatNumber } from './format.js';
import { html } from './html.js';
import { servicesDirectory } from './paths.js';
import { Tree } from './tree.js';

/** The services and their instances. @param {Omit<TreeProps, 'shown' | 'kind' | 'label' | 'cells'>} props */
export function Services(props) {
  const { model } = props;
  const shown = model.shownServices();
  const cells = (/** @type {Item} */ each, /** @type {number} */ nowMs) =>
    healthCells(model, each, nowMs);
  return html`
    <section class="left" aria-label="Services">
      <p class="filter dim" role="status">${renderSummary(model)}</p>
      <div class="head dim" aria-hidden="true"><span>name</span><span class="size">health</span><span class="rev">duration</span></div>
      <${Tree} ...${props} shown=${shown} kind="s" label="Services" cells=${cells} />
    </section>
  `;
}

/** @param {Model} model */
function renderSummary({ open }) {
  const list = open.get(`s${servicesDirectory}`);
  if (list?.loaded !== true || typeof list.more !== 'number') return 'loading';
  const count = list.lines.size + list.more;
  if (count === 0)
    return html`No service is registered. Try <code>doozer register web 127.0.0.1:8080</code>.`;
  return `${formatNumber(count)} ${count === 1 ? 'service' : 'services'}`;
}

/**
 * Renders the health of the selected service or instance.
 * @param {Model} model
 * @param {string} path
 */
export function renderHealth(model, path) {
  const line = model.lineAt(path, 's');
  const list = model.open.get(`s${path}`);
  if (line === undefined) {
    const hasNoInstances =
      path !== servicesDirectory && list?.loaded === true && list.lines.size === 0;
    return hasNoInstances ? html`<p>This service has no registered instances.</p>` : null;
  }
  const { hint, state } = getHealth(line.row);
  return html`<p><span class=${`state ${state}`}>${state}</span> ${hint}</p>`;
}

/**
 * Renders a row's health, its reason and its duration.
 * @param {Model} model
 * @param {Item} each
 * @param {number} nowMs
 */
function healthCells({ clockAheadMs }, { line: { row, goneAtMs } }, nowMs) {
  const { hint, state, sinceMs } = getHealth(row);
  const isKnown = sinceMs !== null && clockAheadMs !== null && goneAtMs === null;
  return html`
    <span class="hint">${hint}</span>
    <span class="size"><span class=${`state ${state}`}>${goneAtMs === null ? state : 'gone'}</span></span>
    <span class="rev"><span>${isKnown ? formatDuration(nowMs + clockAheadMs - sinceMs) : ''}</span></span>
  `;
}

/** @param {ListRow} row */
const getHealth = (row) =>
  'entries' in row ? getServiceHealth(row.service) : getInstanceHealth(row.instance);

/** @param {ServiceHealth | undefined} service */
function getServiceHealth(service) {
  const states = Object.entries(service?.states ?? {});
  const hint = states.map(([state, count]) => `${formatNumber(count)} ${state}`).join(', ');
  return { hint, state: service?.state ?? 'unavailable', sinceMs: null };
}

/** @param {InstanceHealth | undefined} instance */
function getInstanceHealth(instance) {
  if (instance === undefined) return { hint: '', state: '', sinceMs: null };
  const { about, sinceMs, state, weight, why } = instance;
  const hint = [about, weight === 100 ? '' : `weight ${weight}`, why].filter((word) => word !== '');
  return { hint: hint.join(', '), state, sinceMs };
}
