// The pages for services, the instances of one service, and routes.
/** @import { InstanceRow, ReportName, RouteRow, ServiceRow } from '../../reports/types.ts' */
/** @import { PageContext, ReportOf } from './report-parts.js' */
import { formatNumber } from '../format.js';
import { html } from '../html.js';
import { toUrl } from '../paths.js';
import { canSetWeight, renderWeightActions } from '../weights.js';
import {
  formatAge,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
  renderStatus,
  renderTags,
} from './report-parts.js';
import { toReportUrl } from './reports.js';

/** @type {[ReportName, string][]} */
const lists = [
  ['services', 'Services'],
  ['routes', 'Routes'],
];
const explanations = {
  unavailable: 'No instance receives requests.',
  failing: 'No instance in rotation is passing, so requests go to those that are failing or gone.',
  degraded: 'Requests go to the passing instances, but others have a problem.',
  healthy: 'Requests go to the passing instances.',
  unknown: 'Your secret may not read all instances and weights of this service.',
};
const serviceStatuses = Object.keys(explanations);
const instanceStatuses = ['failing', 'gone', 'ignored', 'draining', 'out', 'passing'];

/** @param {{ status: string }} row */
const isBad = ({ status }) => ['failing', 'unavailable', 'missing', 'invalid'].includes(status);

/** @param {ServiceRow} service */
const formatStates = ({ states }) =>
  Object.entries(states)
    .sort(([a], [b]) => instanceStatuses.indexOf(b) - instanceStatuses.indexOf(a))
    .map(([state, count]) => `${formatNumber(count)} ${state}`)
    .join(', ');

/** @param {PageContext} context @param {ReportOf<'services'> | null} report */
export function renderServices(context, report) {
  const { search } = context.query;
  /** A search that the name does not explain continues among the instances. */
  const toLink = (/** @type {ServiceRow} */ { name }) =>
    toReportUrl({ name: 'service', subject: name, search: name.includes(search) ? '' : search });
  return [
    renderListTitle(context, lists),
    renderSearch(context, report?.page, {
      hint: 'Search by name, tag, instance or address',
      statuses: serviceStatuses,
    }),
    renderPage(context, report?.page, {
      label: 'Services',
      identify: ({ name }) => `/service/${name}`,
      isBad,
      empty: html`No service is registered. Try <code>doozer register web 127.0.0.1:8080</code>.`,
      columns: [
        { title: 'service', cell: (row) => html`<a href=${toLink(row)}>${row.name}</a>` },
        { title: 'health', cell: ({ status }) => renderStatus(status) },
        { title: 'instances', cell: formatStates },
        { title: 'tags', style: 'fill', cell: ({ tags }) => renderTags(tags) },
      ],
    }),
  ];
}

/** @param {PageContext} context @param {ReportOf<'service'> | null} report */
export function renderService(context, report) {
  const { subject: name } = context.query;
  const service = report?.service;
  const toPath = (/** @type {InstanceRow} */ { id }) => `/service/${name}/${id}`;
  const routes = toReportUrl({ name: 'routes', search: name });
  return [
    renderItemTitle(['services', 'Services'], name, service && renderStatus(service.status)),
    service &&
      html`<p class="summary">${formatStates(service)}. ${explanations[service.status]} <a href=${routes}>Find its routes</a></p>`,
    renderSearch(context, report?.page, {
      hint: 'Search by instance, tag, version or address',
      statuses: instanceStatuses,
    }),
    renderPage(context, report?.page, {
      label: 'Instances',
      identify: toPath,
      isBad,
      empty: 'This service has no registered instances.',
      columns: [
        { title: 'instance', cell: (row) => html`<a href=${toUrl(toPath(row))}>${row.id}</a>` },
        { title: 'health', style: 'fill', cell: renderStatusAndReason },
        { title: 'address', cell: ({ address }) => address && html`<code>${address}</code>` },
        { title: 'version', cell: ({ version }) => version && html`<bdi>${version}</bdi>` },
        { title: 'tags', cell: ({ tags }) => renderTags(tags) },
        { title: 'for', style: 'n', cell: ({ sinceMs }) => formatAge(context, sinceMs) },
        { title: 'weight', style: 'n', cell: ({ weight }) => String(weight) },
        report?.page.rows.some((row) => canSetWeight(name, row)) === true && {
          title: 'actions',
          style: 'actions',
          cell: (row) => service && renderWeightActions(service, row),
        },
      ],
    }),
  ];
}

/** @param {{ status: string, reason: string }} row */
export const renderStatusAndReason = ({ status, reason }) =>
  html`${renderStatus(status)}${reason && html` <bdi class="reason">${reason}</bdi>`}`;

/** @param {RouteRow} route */
const renderTarget = ({ service, tag }) =>
  service &&
  html`<a href=${toReportUrl({ name: 'service', subject: service })}>${service}</a> ${renderTags(tag === null ? [] : [tag])}`;

/** @param {PageContext} context @param {ReportOf<'routes'> | null} report */
export const renderRoutes = (context, report) => [
  renderListTitle(context, lists),
  renderSearch(context, report?.page, {
    hint: 'Search by host, path, service or tag',
    statuses: ['missing', 'invalid', ...serviceStatuses],
  }),
  renderPage(context, report?.page, {
    label: 'Routes',
    identify: ({ path, prefix }) => path + prefix,
    isBad,
    empty: html`There are no routes. Try <code>doozer route shop.example web</code>.`,
    columns: [
      {
        title: 'host',
        cell: ({ path, host }) =>
          html`<a href=${toUrl(path)}>${host === '-' ? 'any other host' : host}</a>`,
      },
      { title: 'path', cell: ({ prefix }) => prefix && html`<code>${prefix}</code>` },
      { title: 'service', cell: renderTarget },
      { title: 'health', style: 'fill', cell: renderStatusAndReason },
      { title: 'options', cell: ({ options }) => options.join(', ') },
    ],
  }),
];
