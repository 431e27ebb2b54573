// The pages for services, the instances of one service, and routes.

import { formatNumber } from '../format.ts';
import { toUrl } from '../paths.ts';
import { isRestricted } from '../session.ts';
import {
  formatAge,
  type PageContext,
  type ReportOf,
  renderItemTitle,
  renderListTitle,
  renderPage,
  renderSearch,
  renderStatus,
  renderTags,
} from './report-parts.tsx';
import { toReportUrl } from './reports.ts';
import type { InstanceRow, ReportName, RouteRow, ServiceRow } from './types.ts';
import { canSetWeight, renderWeightActions } from './weights.tsx';

const lists: [ReportName, string][] = [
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

const isBad = ({ status }: { status: string }): boolean =>
  ['failing', 'unavailable', 'missing', 'invalid'].includes(status);

const formatStates = ({ states }: ServiceRow): string =>
  Object.entries(states)
    .sort(([a], [b]) => instanceStatuses.indexOf(b) - instanceStatuses.indexOf(a))
    .map(([state, count]) => `${formatNumber(count)} ${state}`)
    .join(', ');

export function renderServices(context: PageContext, report: ReportOf<'services'> | null) {
  const { search } = context.query;
  /** A search that the name does not explain continues among the instances. */
  const toLink = ({ name }: ServiceRow) =>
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
      empty: isRestricted() ? (
        'There are no services that you may read.'
      ) : (
        <>
          No service is registered. Try <code>doozer register web 127.0.0.1:8080</code>.
        </>
      ),
      columns: [
        { title: 'service', cell: (row) => <a href={toLink(row)}>{row.name}</a> },
        { title: 'health', cell: ({ status }) => renderStatus(status) },
        { title: 'instances', cell: formatStates },
        { title: 'tags', style: 'fill', cell: ({ tags }) => renderTags(tags) },
      ],
    }),
  ];
}

export function renderService(context: PageContext, report: ReportOf<'service'> | null) {
  const { subject: name } = context.query;
  const service = report?.service;
  const toPath = ({ id }: InstanceRow) => `/service/${name}/${id}`;
  const routes = toReportUrl({ name: 'routes', search: name });
  return [
    renderItemTitle(['services', 'Services'], name, service && renderStatus(service.status)),
    service && (
      <p class="summary">
        {formatStates(service)}. {explanations[service.status]} <a href={routes}>Find its routes</a>
      </p>
    ),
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
        { title: 'instance', cell: (row) => <a href={toUrl(toPath(row))}>{row.id}</a> },
        { title: 'health', style: 'fill', cell: renderStatusAndReason },
        { title: 'address', cell: ({ address }) => address && <code>{address}</code> },
        { title: 'version', cell: ({ version }) => version && <bdi>{version}</bdi> },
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

export const renderStatusAndReason = ({ status, reason }: { status: string; reason: string }) => (
  <>
    {renderStatus(status)}
    {reason && (
      <>
        {' '}
        <bdi class="reason">{reason}</bdi>
      </>
    )}
  </>
);

const renderTarget = ({ service, tag }: RouteRow) =>
  service && (
    <>
      <a href={toReportUrl({ name: 'service', subject: service })}>{service}</a>{' '}
      {renderTags(tag === null ? [] : [tag])}
    </>
  );

export const renderRoutes = (context: PageContext, report: ReportOf<'routes'> | null) => [
  renderListTitle(context, lists),
  renderSearch(context, report?.page, {
    hint: 'Search by host, path, service or tag',
    statuses: ['missing', 'invalid', ...serviceStatuses],
  }),
  renderPage(context, report?.page, {
    label: 'Routes',
    identify: ({ path, prefix }) => path + prefix,
    isBad,
    empty: isRestricted() ? (
      'There are no routes that you may read.'
    ) : (
      <>
        There are no routes. Try <code>doozer route shop.example web</code>.
      </>
    ),
    columns: [
      {
        title: 'host',
        cell: ({ path, host }) => (
          <a href={toUrl(path)}>{host === '-' ? 'any other host' : host}</a>
        ),
      },
      { title: 'path', cell: ({ prefix }) => prefix && <code>{prefix}</code> },
      { title: 'service', cell: renderTarget },
      { title: 'health', style: 'fill', cell: renderStatusAndReason },
      { title: 'options', cell: ({ options }) => options.join(', ') },
    ],
  }),
];
