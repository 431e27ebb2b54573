import { Component, createRef, type TargetedEvent } from 'preact';
import { errorMessage, expiryAuthorName, limits } from '../base/index.ts';
import { locateEntry } from '../core/locks/index.ts';
import type { BulkChange, ChangeNote, ChangesPage } from '../operations/history/changes.ts';
import type { HistoryEntry, HistoryPage } from '../operations/history/pages.ts';
import type { WelcomeMessage } from '../server/api/web/page-types/index.ts';
import { describeFiles, formatUndoLabel, renderNote } from './change-note.tsx';
import { ChangedSettings } from './changed-settings.tsx';
import { Diff } from './diff.tsx';
import { canEdit, renderButton } from './editing/file-actions.tsx';
import { revert } from './editing/revert.tsx';
import { undoChange } from './editing/undo-change.tsx';
import { formatEtcdKey, formatPath } from './etcd-keys.ts';
import { formatNumber, formatTime } from './format.ts';
import { Link } from './link.tsx';
import { loadOperations, readChange } from './load-operations.ts';
import { toUrl } from './paths.ts';
import { isRestricted } from './session.ts';

/** The minimum interval between requests for new changes, and the delay before a retry. */
const pollMs = 500;
const retryMs = 3000;
const recentRowsMax = 20;
const entriesMax = limits.webHistoryRowsMax;
const noChanges: ChangesPage = { changes: [], notes: [], undoRevisions: [] };

function formatRelativePath(path: string, selected: string): string {
  const key = formatEtcdKey(path);
  if (key !== null && selected === '/') return `etcd key ${key}`;
  return (
    key?.slice(formatEtcdKey(selected)?.length) ?? path.slice(selected.length).replace(/^\//, '')
  );
}

const isExpired = (by: HistoryEntry['by']): boolean => by?.name === expiryAuthorName;

function renderAuthor(by: HistoryEntry['by']) {
  if (by === null) return <span class="author dim">the cluster, or not recorded</span>;
  const time = new Date(by.timeMs);
  return (
    <>
      {isExpired(by) ? (
        <span class="author dim">the cluster</span>
      ) : (
        <span class="author">
          {by.name || 'anonymous'} <span class="dim">{by.address}</span>
        </span>
      )}
      <time class="dim" dateTime={time.toISOString()} title={time.toISOString()}>
        {formatTime(time)}
      </time>
    </>
  );
}

const renderGapNotice = (revision: number) => (
  <li key="gaps" class="gaps dim">
    Up to revision {formatNumber(revision)}, the history omits counters, files with a lease, the
    writes of programs to files with a TTL, the work of queues, and most versions of busy files.
  </li>
);

/** Returns true for a lock or a service instance, which would never expire if it were written back. */
const needsLease = ({ path, wasLeased: isLeased }: HistoryEntry): boolean =>
  (isLeased && /^\/(service|run)\//.test(path)) ||
  locateEntry({ path, created: 0, changed: 0, isLeased, etcdLeaseId: undefined }) !== null;

type ChangeProps = {
  readonly entry: HistoryEntry;
  /** The selected path, which may be a directory above the entry's. */
  readonly path: string;
  /** Missing if a heading describes the change. */
  readonly note: ChangeNote | undefined;
  readonly isUndo: boolean;
  readonly isRevertible: boolean;
  /** True for the latest rows, which read their versions at once to name the changed settings. */
  readonly isRecent: boolean;
  readonly onReverted: () => void;
  readonly go: (path: string) => void;
};

type ChangeState = {
  readonly bodies: Awaited<ReturnType<typeof readChange>> | null;
  readonly error: string;
  readonly isBusy: boolean;
};

/** One change, which loads its diff when it is expanded. */
class Change extends Component<ChangeProps, ChangeState> {
  override state: ChangeState = { bodies: null, error: '', isBusy: false };

  onToggle = async ({ currentTarget }: TargetedEvent<HTMLDetailsElement>) => {
    this.setState({ bodies: null, error: '' });
    if (!currentTarget.open) return;
    try {
      this.setState({ bodies: await readChange(this.props.entry) });
    } catch (error) {
      this.setState({ error: errorMessage(error) });
    }
  };

  onRevert = async (event: MouseEvent) => {
    if (this.state.isBusy || event.detail > 1) return;
    this.setState({ isBusy: true });
    await revert(this.props.entry, this.props.isUndo);
    this.setState({ isBusy: false });
    this.props.onReverted();
  };

  render() {
    const { kind, movedTo, path, revision, by } = this.props.entry;
    const { bodies, error, isBusy } = this.state;
    const name = formatRelativePath(path, this.props.path);
    const { isUndo, note } = this.props;
    const restore = movedTo === undefined ? 'Restore' : 'Move back';
    const action = isUndo ? 'Redo' : kind === 'deleted' ? restore : 'Revert';
    return (
      <li data-revision={revision}>
        <details onToggle={this.onToggle}>
          <summary>
            {name !== '' && <span class="file mono">{name}</span>}
            <span class="revision mono">
              <span class="sr">revision </span>
              {formatNumber(revision)}
            </span>
            <span class={`kind ${kind}`}>
              {isExpired(by) ? 'expired' : movedTo === undefined ? kind : 'moved'}
            </span>
            {movedTo !== undefined && (
              <span class="target">
                to <span class="mono">{formatPath(movedTo)}</span>
              </span>
            )}
            {renderAuthor(by)}
            {(this.props.isRecent || bodies !== null) && (
              <ChangedSettings path={path} read={() => bodies ?? readChange(this.props.entry)} />
            )}
            {note && renderNote(note)}
          </summary>
          <div class="change">
            {bodies !== null ? (
              <Diff path={path} {...bodies} />
            ) : (
              <p class={error === '' ? 'dim' : 'message bad'}>{error || 'loading'}</p>
            )}
            {movedTo !== undefined && (
              <p>
                <Link href={toUrl(movedTo)} onFollow={() => this.props.go(movedTo)}>
                  Go to {formatPath(movedTo)}
                </Link>
              </p>
            )}
            {name !== '' && (
              <Link href={toUrl(path)} onFollow={() => this.props.go(path)}>
                Go to {name}
              </Link>
            )}
          </div>
        </details>
        {this.props.isRevertible && (
          <button
            type="button"
            aria-disabled={isBusy}
            aria-label={`${action} ${path}, revision ${revision}`}
            onClick={this.onRevert}
          >
            {action}
          </button>
        )}
      </li>
    );
  }
}

type HistoryProps = {
  readonly path: string;
  readonly welcome: WelcomeMessage | null;
  /** The node's revision. */
  readonly revision: number;
  readonly hasForeignLease: boolean;
  readonly go: (path: string) => void;
};

type HistoryState = {
  readonly page: HistoryPage | null;
  readonly changes: ChangesPage;
  readonly error: string;
};

/** The changes at or below a path, latest first. Use the path as its key. */
export class History extends Component<HistoryProps, HistoryState> {
  override state: HistoryState = { page: null, changes: noChanges, error: '' };
  list = createRef<HTMLOListElement>();
  request: AbortController | null = null;
  notBeforeMs = 0;
  /** True after "Show older changes" has pushed the latest changes out of the list. */
  isDetached = false;
  hidesExpiring = false;

  override componentDidMount(): void {
    void this.load('latest');
  }

  override componentDidUpdate(previous: HistoryProps) {
    // The stream reconnects when the user's permissions change.
    if (previous.welcome !== this.props.welcome) return void this.load('latest');
    const { page } = this.state;
    const isBehind = page === null || this.props.revision > page.to;
    const isDue = this.request === null && performance.now() >= this.notBeforeMs;
    if (isBehind && isDue && !this.isPaused()) void this.load('newer');
  }

  override componentWillUnmount(): void {
    this.request?.abort();
  }

  /** New rows must not move a button under the pointer, or push away a diff that is being read. */
  isPaused(): boolean {
    const list = this.list.current;
    const isPointedAt = matchMedia('(hover: hover)').matches && list?.matches(':hover') === true;
    return this.isDetached || isPointedAt || Boolean(list?.querySelector('[open]'));
  }

  async load(which: 'latest' | 'newer' | 'older'): Promise<void> {
    const known = which === 'latest' ? null : this.state.page;
    const range =
      known === null ? {} : which === 'older' ? { max: known.from - 1 } : { min: known.to + 1 };
    this.request?.abort();
    const request = new AbortController();
    this.request = request;
    try {
      const page = await (await loadOperations()).readHistoryPage(
        this.props.path,
        range,
        this.hidesExpiring,
      );
      if (request.signal.aborted) return;
      const merged = this.merge(known, page, which === 'older');
      const isSame = known !== null && (await this.isUndescribed(page));
      const changes = isSame ? this.state.changes : await this.loadChanges(merged);
      if (request.signal.aborted) return;
      this.setState({ page: merged, changes, error: '' });
      this.notBeforeMs = performance.now() + pollMs;
    } catch (error) {
      if (request.signal.aborted) return;
      this.setState({ error: errorMessage(error) });
      this.notBeforeMs = performance.now() + retryMs;
    }
    this.request = null;
  }

  /** Returns true if new entries affect no description. That saves a busy file a scan of its whole history. */
  async isUndescribed(page: HistoryPage): Promise<boolean> {
    if (page.entries.some(({ path }) => path !== this.props.path)) return false;
    const { changes, notes } = await this.loadChanges(page);
    return changes.length + notes.length === 0;
  }

  async loadChanges({ entries }: HistoryPage): Promise<ChangesPage> {
    if (entries.length === 0) return noChanges;
    const range = { min: entries.at(-1)?.revision ?? 0, max: entries[0]?.revision ?? 0 };
    return (await loadOperations()).readChangeNotes(this.props.path, range);
  }

  /** Joins two adjacent pages, and drops the entries beyond `entriesMax` at the other end. */
  merge(known: HistoryPage | null, page: HistoryPage, isOlder: boolean): HistoryPage {
    if (known === null) this.isDetached = false;
    if (known === null || (!isOlder && (page.from > known.to + 1 || page.gapsThrough > 0)))
      return page;
    if (isOlder) {
      const entries = [...known.entries, ...page.entries];
      this.isDetached ||= entries.length > entriesMax;
      const gapsThrough = Math.max(known.gapsThrough, page.gapsThrough);
      return { ...page, to: known.to, gapsThrough, entries: entries.slice(-entriesMax) };
    }
    const entries = [...page.entries, ...known.entries];
    const last = entries[entriesMax - 1];
    if (last === undefined) return { ...known, to: page.to, entries };
    const from = last.revision;
    return { ...known, to: page.to, from, isOldest: false, entries: entries.slice(0, entriesMax) };
  }

  refresh = () => this.load(this.isDetached ? 'latest' : 'newer');

  toggleExpiring = () => {
    this.hidesExpiring = !this.hidesExpiring;
    this.setState({ page: null, changes: noChanges });
    void this.load('latest');
  };

  renderEnd({ entries, from, gapsThrough, isOldest }: HistoryPage) {
    if (!isOldest)
      return (
        <p>
          <button type="button" onClick={() => this.load('older')}>
            Show older changes
          </button>
        </p>
      );
    if (from <= 1)
      return (
        <p class="dim end">
          No {gapsThrough > 0 || this.hidesExpiring ? 'other ' : entries.length > 0 && 'earlier '}
          changes {isRestricted() && 'that you may read '}since the cluster was created.
        </p>
      );
    return (
      <p class="dim end">
        {entries.length === 0 && `No recent changes${isRestricted() ? ' that you may read' : ''}. `}
        This node's history starts at revision {formatNumber(from)}; it no longer has earlier
        changes.
      </p>
    );
  }

  render() {
    const { path, revision, hasForeignLease, go } = this.props;
    const { page, changes, error } = this.state;
    const isPaused = page !== null && this.isPaused() && (this.isDetached || revision > page.to);
    const changeByRevision = new Map(
      changes.changes.map((change) => [change.lastRevision, change]),
    );
    const noteByRevision = new Map(changes.notes.map((note) => [note.lastRevision, note]));
    const undoRevisions = new Set(changes.undoRevisions);
    const renderHeading = (change: BulkChange | undefined, entry: HistoryEntry) =>
      change ? (
        <li
          key={-change.lastRevision}
          class={change.isDeletion && !change.isGuess ? 'bulk deletion' : 'bulk'}
        >
          {renderNote({ ...change, description: change.description || describeFiles(change) })}
          {canEdit(entry.path) &&
            entry.path !== path &&
            change.undone !== 'all' &&
            renderButton(formatUndoLabel(change), () =>
              undoChange(path, change.lastRevision).then(this.refresh),
            )}
        </li>
      ) : (
        []
      );
    const renderEntry = (entry: HistoryEntry) => (
      <Change
        isRecent={
          entry.path === path && entry.revision >= (page?.entries[recentRowsMax - 1]?.revision ?? 0)
        }
        key={entry.revision}
        entry={entry}
        note={noteByRevision.get(entry.revision)}
        isUndo={undoRevisions.has(entry.revision)}
        path={path}
        go={go}
        onReverted={this.refresh}
        isRevertible={
          canEdit(entry.path) && !hasForeignLease && !needsLease(entry) && !isExpired(entry.by)
        }
      />
    );
    const renderRows = (entries: readonly HistoryEntry[]) =>
      entries.flatMap((entry) =>
        [renderHeading(changeByRevision.get(entry.revision), entry), renderEntry(entry)].flat(),
      );
    const { entries = [], from = 0, gapsThrough = 0 } = page ?? {};
    const rows = [
      ...renderRows(entries.filter((entry) => entry.revision > gapsThrough)),
      ...(gapsThrough > 0 && gapsThrough >= from ? [renderGapNotice(gapsThrough)] : []),
      ...renderRows(entries.filter((entry) => entry.revision <= gapsThrough)),
    ];
    return (
      <section class="history" aria-labelledby="history-title" tabIndex={-1}>
        <div class="title">
          <h3 id="history-title">
            History
            {formatEtcdKey(path) !== null && <span class="dim"> by tree revision</span>}
          </h3>
          {(this.hidesExpiring || entries.some(({ isExpiring }) => isExpiring)) && (
            <label class="dim">
              <input type="checkbox" checked={this.hidesExpiring} onChange={this.toggleExpiring} />{' '}
              Hide expiring files
            </label>
          )}
          {isPaused && (
            <span class="dim">
              paused{' '}
              <button type="button" class="plain" onClick={this.refresh}>
                Refresh
              </button>
            </span>
          )}
        </div>
        {rows.length > 0 && (
          <ol key="list" ref={this.list}>
            {rows}
          </ol>
        )}
        {error !== '' && <p class="message bad">Cannot load the history: {error}</p>}
        {page !== null ? this.renderEnd(page) : error === '' && <p class="dim">loading</p>}
      </section>
    );
  }
}
