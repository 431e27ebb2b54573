import { formatByteSize, formatDuration } from '../base/index.ts';
import { etcdDirectory, etcdKeyToPath, isInEtcd } from '../core/paths/index.ts';
import type { EtcdFacts } from '../server/api/web/page-types/index.ts';
import { Body, type BodyFormat, type File, formatBody } from './body.tsx';
import { drafts } from './editing/drafts.ts';
import { Editor } from './editing/editor.tsx';
import { DirectoryActions, FileActions, focusDetails, type Page } from './editing/file-actions.tsx';
import { formatEtcdKey } from './etcd-keys.ts';
import { formatCount, formatNumber, formatTime } from './format.ts';
import { History } from './history.tsx';
import { Link } from './link.tsx';
import type { Model } from './model.ts';
import { isPath, toUrl } from './paths.ts';
import { renderPrograms } from './programs.tsx';
import { renderFacts } from './reports/report-parts.tsx';
import { isRestricted } from './session.ts';
import { Breadcrumbs } from './tree.tsx';
import { explainPath } from './words.ts';

export type DetailsProps = {
  readonly model: Model;
  readonly nowMs: number;
  readonly form: BodyFormat | null;
  readonly setForm: (form: BodyFormat) => void;
  readonly page: Page;
};

/** The details pane: the selected file or directory with its actions and history, or its editor. */
export function DetailsPane(props: DetailsProps) {
  const { model, nowMs, page } = props;
  const { selected: path, card } = model;
  const words = explainPath(path);
  const etcdKey = formatEtcdKey(path);
  const lit = model.cardLitUntilMs > nowMs ? ' lit' : '';
  const draft = drafts.get(path);
  const onClose = () => {
    focusDetails();
    page.redraw();
  };
  return (
    <section class={`pane selected${lit}`} aria-label="Selected" id="selected" tabIndex={-1}>
      <h2>
        <Breadcrumbs path={path} go={page.go} />
      </h2>
      {words !== null && <p class="words">{words.sentence}</p>}
      {etcdKey !== null && (
        <p>
          <span class="dim">{path.endsWith('=') ? 'etcd key ' : 'etcd keys with the prefix '}</span>
          <code class="etcd-key">{etcdKey}</code>
        </p>
      )}
      {draft === undefined ? (
        renderDetails(props)
      ) : (
        <Editor key={path} draft={draft} card={card} onClose={onClose} />
      )}
    </section>
  );
}

function renderDetails({ model, nowMs, form, setForm, page }: DetailsProps) {
  const { card, now, welcome } = model;
  if (card === null) return <p class="dim">loading</p>;
  const { path, file } = card;
  return (
    <>
      {file === null
        ? renderDirectory(model, path, page)
        : renderFile(path, file, nowMs - model.cardAtMs, form, setForm, page)}
      {isPath(path) && (
        <History
          key={`${welcome?.cluster}${path}`}
          path={path}
          go={page.go}
          welcome={welcome}
          revision={Math.max(model.latestRevision, now?.revision ?? 0)}
          hasForeignLease={file?.hasForeignLease ?? false}
        />
      )}
    </>
  );
}

/** Renders a directory, or a path at which nothing exists. */
function renderDirectory(model: Model, path: string, page: Page) {
  const line = model.lineAt(path);
  const list = model.getDirectory(path);
  const row = line?.goneAtMs === null && 'entries' in line.row ? line.row : null;
  if (row === null && list?.loaded === false) return <p class="dim">loading</p>;
  const listed = [...(list?.lines.values() ?? [])].filter(({ goneAtMs }) => goneAtMs === null);
  const more = row === null ? (list?.more ?? 0) : 0;
  const entries = row?.entries ?? listed.length + (typeof more === 'number' ? more : 0);
  const exists = path === '/' || entries > 0;
  const names = `${typeof more === 'number' ? '' : 'more than '}${formatCount(entries, 'name')}`;
  return (
    <>
      <p class="dim">
        {exists
          ? `A directory with ${names}.`
          : `No file at this path${isRestricted() ? ', or none that you may read' : ''}.`}
      </p>
      {!exists && isPath(path) && !isInEtcd(path) && model.lineAt(etcdDirectory) !== undefined && (
        <p class="dim">
          etcd keys are stored under {etcdDirectory}.{' '}
          <Link href={toUrl(etcdKeyToPath(path))} onFollow={() => page.go(etcdKeyToPath(path))}>
            Open the etcd key of this name
          </Link>
        </p>
      )}
      <DirectoryActions path={path} exists={exists} page={page} />
    </>
  );
}

function renderFile(
  path: string,
  file: File,
  ageMs: number,
  form: BodyFormat | null,
  setForm: (form: BodyFormat) => void,
  page: Page,
) {
  return (
    <>
      <FileActions path={path} file={file} isText={formatBody(file).text !== null} page={page} />
      {file.etcd === null
        ? renderMetadata(file, ageMs)
        : renderEtcdMetadata(file, file.etcd, ageMs)}
      {renderPrograms(path, file.changed)}
      <Body key={path} path={path} file={file} form={form} setForm={setForm} />
    </>
  );
}

function describeLease({ lease, hasForeignLease }: File): string {
  if (lease === null)
    return hasForeignLease
      ? "another client's, so only that client or an operator can change the file"
      : 'none';
  const parts = [
    formatNumber(lease.id),
    `${formatDuration(lease.lengthMs)} after each renewal`,
    formatCount(lease.files, 'file'),
  ];
  return parts.join(', ') + (lease.isSession ? ', a session' : '');
}

const renderAuthor = (by: File['by']): [string, string] | false =>
  by !== null && ['written by', `${by.client}, ${formatTime(new Date(by.timeMs))}`];

const renderExpiry = (leftMs: number | undefined, ageMs: number): [string, string] | null =>
  leftMs === undefined
    ? null
    : ['expires', leftMs > ageMs ? `in ${formatDuration(leftMs - ageMs)}` : 'now'];

const renderMetadata = (file: File, ageMs: number) =>
  renderFacts([
    ['revision', formatNumber(file.changed)],
    renderAuthor(file.by),
    ['created at revision', formatNumber(file.created)],
    ['size', formatByteSize(file.bytes)],
    renderExpiry(file.leftMs, ageMs) ?? ['lease', describeLease(file)],
  ]);

const renderEtcdMetadata = (
  { by, bytes, lease, leftMs }: File,
  { modRevision, createRevision, version, leaseHex }: EtcdFacts,
  ageMs: number,
) =>
  renderFacts([
    ['mod revision', formatNumber(modRevision)],
    ['create revision', formatNumber(createRevision)],
    ['version', formatNumber(version)],
    ['size', formatByteSize(bytes)],
    renderExpiry(leftMs, ageMs) ?? [
      'lease',
      leaseHex === null
        ? 'none'
        : `${leaseHex}${lease === null ? '' : `, TTL ${formatDuration(lease.lengthMs)}`}`,
    ],
    renderAuthor(by),
  ]);
