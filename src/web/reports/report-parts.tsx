// The tables, search fields and labels that the Services, Locks and Cluster pages share.
import type { ComponentChildren } from 'preact';
import { formatDuration } from '../../base/index.ts';
import { formatNumber } from '../format.ts';
import type { Model } from '../model.ts';
import { type OpenReport, searchLengthMax, toReportUrl } from './reports.ts';
import type { Report, ReportName, ReportQuery, RowPage } from './types.ts';

export type PageContext = {
  readonly model: Model;
  readonly open: OpenReport;
  readonly query: ReportQuery;
  readonly nowMs: number;
  readonly refine: (changes: Partial<ReportQuery>) => void;
};

export type ReportOf<Name extends ReportName> = Extract<Report, { name: Name }>;

export type Column<Row> = {
  title: string;
  cell: (row: Row) => ComponentChildren;
  style?: 'n' | 'actions' | 'fill';
};

export type Tone = 'good' | 'warn' | 'bad' | 'idle';

const tones: Record<string, Tone> = {
  ...{ healthy: 'good', passing: 'good', holding: 'good' },
  ...{ degraded: 'warn', gone: 'warn', ignored: 'warn' },
  ...{ failing: 'bad', unavailable: 'bad', missing: 'bad', invalid: 'bad' },
};

/** Renders a status. Each tone has its own shape, so that colour is never the only difference. */
export const renderStatus = (text: string, tone: Tone = tones[text] ?? 'idle') => (
  <span class={`status ${tone}`}>{text}</span>
);

export const renderTags = (tags: readonly string[]) =>
  tags.map((tag) => <bdi class="tag">{tag}</bdi>);

export const formatAge = (
  { model: { clockAheadMs }, nowMs }: PageContext,
  sinceMs: number | null,
): string =>
  sinceMs === null || clockAheadMs === null ? '' : formatDuration(nowMs + clockAheadMs - sinceMs);

export function renderAction(text: string, label: string, action: () => Promise<unknown>) {
  const onClick = async () => {
    await action();
    // The dialog cannot return the focus to a button whose row has disappeared.
    if (document.activeElement === document.body) document.getElementById('page-title')?.focus();
  };
  return (
    <button type="button" aria-label={label} onClick={onClick}>
      {text}
    </button>
  );
}

/** Renders the title of a list as links to the lists of its section. */
export const renderListTitle = ({ query }: PageContext, lists: [ReportName, string][]) => (
  <>
    <h2 class="sr" id="page-title" tabIndex={-1}>
      {lists.find(([name]) => name === query.name)?.[1]}
    </h2>
    <nav class="lists" aria-label="Lists">
      {lists.map(([name, text]) => (
        <a href={toReportUrl({ name })} aria-current={name === query.name ? 'page' : undefined}>
          {text}
        </a>
      ))}
    </nav>
  </>
);

/** Renders the title of one item, with a link to its list. */
export const renderItemTitle = (
  [name, text]: [ReportName, string],
  title: string,
  extra?: ComponentChildren,
) => (
  <div class="title">
    <a href={toReportUrl({ name })}>{text}</a>
    <span class="dim" aria-hidden="true">
      /
    </span>
    <h2 id="page-title" tabIndex={-1}>
      {title}
    </h2>
    {extra}
  </div>
);

/** Renders the search field, and a filter for each status that occurs. */
export function renderSearch(
  { query, refine }: PageContext,
  page: RowPage<unknown> | undefined,
  { hint, statuses = [] }: { hint: string; statuses?: readonly string[] },
) {
  const counts = page?.statuses ?? {};
  const shown = statuses.filter((status) => status in counts || status === query.status);
  const all = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const filter = (status: string, count: number) => (
    <button
      key={status}
      type="button"
      aria-pressed={query.status === status}
      onClick={() => refine({ status })}
    >
      {status || 'all'} <span class="count">{formatNumber(count)}</span>
    </button>
  );
  const onInput = ({ target }: Event) => refine({ search: (target as HTMLInputElement).value });
  return (
    <div class="search" role="search">
      <input
        id="search"
        type="search"
        aria-label={hint}
        placeholder={hint}
        value={query.search}
        maxLength={searchLengthMax}
        spellcheck={false}
        autocomplete="off"
        autocapitalize="off"
        onInput={onInput}
      />
      {(shown.length > 0 || query.status !== '') && (
        <div class="filters" role="group" aria-label="Filter">
          {filter('', all)}
          {shown.map((status) => filter(status, counts[status] ?? 0))}
        </div>
      )}
    </div>
  );
}

export type TableOptions<Row> = {
  readonly label: string;
  readonly columns: (Column<Row> | false)[];
  readonly empty: ComponentChildren;
  readonly identify: (row: Row) => string;
  readonly isBad?: (row: Row) => boolean;
};

/** Renders rows as a table, which a narrow screen shows as cards. The first column names the row. */
export function renderRows<Row>(
  rows: readonly Row[],
  { label, columns: all, empty, identify, isBad }: TableOptions<Row>,
) {
  if (rows.length === 0) return <p class="blank">{empty}</p>;
  const columns = all.filter((column) => column !== false);
  const renderCell = (row: Row, column: Column<Row>) =>
    column === columns[0] ? (
      <th scope="row">{column.cell(row)}</th>
    ) : (
      <td class={column.style} data-label={column.title}>
        {column.cell(row) || null}
      </td>
    );
  return (
    <table class="rows" aria-label={label}>
      <thead>
        <tr>
          {columns.map(({ title, style }) => (
            <th scope="col" class={style}>
              <span class={style === 'actions' ? 'sr' : ''}>{title}</span>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={identify(row)} data-path={identify(row)} class={isBad?.(row) ? 'bad' : ''}>
            {columns.map((column) => renderCell(row, column))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Renders one page of a searchable list, or its loading or empty state. */
export function renderPage<Row>(
  { open, query }: PageContext,
  page: RowPage<Row> | undefined,
  options: TableOptions<Row>,
) {
  if (page === undefined)
    return (
      <p class="blank" role="status">
        {open.error ?? 'Loading…'}
      </p>
    );
  const { search, status, after } = open.answered ?? query;
  const { name, subject } = query;
  const { rows, offset, total, next } = page;
  const noMatch = (
    <>
      Nothing matches. <a href={toReportUrl({ name, subject })}>Show all</a>
    </>
  );
  const empty = search + status + after === '' ? options.empty : noMatch;
  const range = [offset + 1, offset + rows.length, total].map(formatNumber);
  return (
    <>
      <div aria-busy={!open.isCurrent}>{renderRows(rows, { ...options, empty })}</div>
      <p class="pager">
        <span class="dim" role="status">
          {rows.length === 0
            ? ''
            : rows.length === total
              ? `${range[2]} in total`
              : `${range[0]}–${range[1]} of ${range[2]}`}
        </span>
        {offset > 0 && <a href={toReportUrl({ ...query, after: '' })}>First page</a>}
        {next !== null && <a href={toReportUrl({ ...query, after: next })}>Next page</a>}
      </p>
    </>
  );
}

export const renderFacts = (facts: ([string, ComponentChildren] | false)[]) => (
  <dl class="facts">
    {facts.map(
      (fact) =>
        fact && (
          <div>
            <dt>{fact[0]}</dt>
            <dd>{fact[1]}</dd>
          </div>
        ),
    )}
  </dl>
);
