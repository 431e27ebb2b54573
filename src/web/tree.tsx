import { Component, type ComponentChildren, type CSSProperties, createRef } from 'preact';
import { formatByteSize, limits } from '../base/index.ts';
import type { FilePreview } from '../server/api/web/page-types/index.ts';
import { formatEtcdKey, formatEtcdName, isUnrootedName } from './etcd-keys.ts';
import { formatCount, formatNumber } from './format.ts';
import { Link } from './link.tsx';
import { getRevision, isDirectory, type Model, type OpenList, type VisibleLine } from './model.ts';
import { baseName, joinPath, parentPath, toUrl } from './paths.ts';
import { renderExcerpt } from './search/previews.tsx';
import { session } from './session.ts';
import { explainPath } from './words.ts';

/** The line height in pixels. It must match base.css, because only the visible lines are rendered. */
export const lineHeight = 24;
const overscanLines = 8;
/** In pixels: one level of the tree, and at least one character of a name. */
const indentWidth = 14;
const characterWidth = 8;

export type Item = Extract<VisibleLine, { kind: 'line' }>;

type TreeProps = {
  readonly model: Model;
  readonly shown: VisibleLine[];
  readonly nowMs: number;
  readonly selected: string;
  /** True for search results, in which no directory opens. */
  readonly isFlat: boolean;
  readonly label: string;
  readonly cells: (item: Item) => ComponentChildren;
  readonly select: (path: string, isStep?: boolean) => void;
  readonly toggle: (path: string, open?: boolean) => void;
  readonly loadNextPage: (list: OpenList) => void;
};

/** Identifies a line. A directory's "more" button and its "loading" line have the directory's path. */
const toKey = ({ kind, path }: VisibleLine): string => (kind === 'line' ? path : `${kind} ${path}`);

const canLoadMore = ({ list, more }: Extract<VisibleLine, { kind: 'more' }>): boolean =>
  more !== 'looking' && list.pages < limits.webRowPagesMax;

const isFocusable = (each: VisibleLine | undefined): boolean =>
  each?.kind === 'line' || (each?.kind === 'more' && canLoadMore(each));

type FocusProps = { readonly tabIndex: number; readonly onFocus: () => void };
type TreeState = { readonly top: number; readonly height: number };

/**
 * Renders the tree or the filter results, with the usual keyboard navigation (arrows, Enter, Home,
 * End).
 */
export class Tree extends Component<TreeProps, TreeState> {
  pane = createRef<HTMLDivElement>();
  resizeObserver = new ResizeObserver(() => this.measure());
  /** The line that has or is about to get the focus, or `null` if the focus is outside the tree. */
  cursor: { readonly key: string; readonly index: number } | null = null;
  /** True until the selected line, which may not be loaded yet, has been scrolled to. */
  isSeeking = true;
  sharedEnd = '';
  override state = { top: 0, height: 600 };

  override componentDidMount(): void {
    this.measure();
    if (this.pane.current !== null) this.resizeObserver.observe(this.pane.current);
    this.componentDidUpdate(this.props);
  }

  override componentWillUnmount(): void {
    this.resizeObserver.disconnect();
  }

  override componentWillUpdate({ shown }: TreeProps): void {
    if (this.pane.current?.contains(document.activeElement) !== true) this.cursor = null;
    if (this.cursor === null) return;
    const { key, index } = this.cursor;
    let at = shown.findIndex((each) => toKey(each) === key && isFocusable(each));
    // The line that takes the place of a deleted one also takes its focus.
    if (at < 0) at = shown.findLastIndex((each, i) => i <= index && isFocusable(each));
    const line = shown[at];
    this.cursor = line === undefined ? null : { key: toKey(line), index: at };
  }

  override componentDidUpdate(before: TreeProps): void {
    const { selected } = this.props;
    this.isSeeking ||= before.selected !== selected;
    if (this.isSeeking && this.indexOf(selected) >= 0) {
      this.isSeeking = false;
      this.scrollTo(this.indexOf(selected));
    }
    if (this.cursor !== null)
      this.pane.current
        ?.querySelector<HTMLElement>('[tabindex="0"]')
        ?.focus({ preventScroll: true });
  }

  measure(): void {
    if (this.pane.current === null) return;
    const { scrollTop, clientHeight } = this.pane.current;
    if (scrollTop !== this.state.top || clientHeight !== this.state.height) {
      this.setState({ top: scrollTop, height: clientHeight });
    }
  }

  scrollTo(at: number): void {
    const pane = this.pane.current;
    if (pane === null) return;
    const [top, bottom] = [at * lineHeight, (at + 1) * lineHeight];
    if (top < pane.scrollTop) pane.scrollTop = top;
    else if (bottom > pane.scrollTop + pane.clientHeight)
      pane.scrollTop = bottom - pane.clientHeight;
  }

  indexOf(path: string): number {
    return this.props.shown.findIndex((each) => each.kind === 'line' && each.path === path);
  }

  onKey = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { shown, toggle, select } = this.props;
    const at = this.cursor?.index ?? this.indexOf(this.props.selected);
    const current = shown[at];
    const path = current?.kind === 'line' ? current.path : null;
    const isFolder = current?.kind === 'line' && isDirectory(current.line.row);
    const step = Math.max(1, Math.floor(this.state.height / lineHeight) - 1);
    const isOpen = path !== null && isFolder && this.isOpen(path);
    const to = (index: number, direction: number) => this.go(index, direction);
    switch (event.key) {
      case 'ArrowDown':
        to(at + 1, 1);
        break;
      case 'ArrowUp':
        to(at - 1, -1);
        break;
      case 'PageDown':
        to(Math.min(shown.length - 1, at + step), -1);
        break;
      case 'PageUp':
        to(Math.max(0, at - step), 1);
        break;
      case 'Home':
        to(0, 1);
        break;
      case 'End':
        to(shown.length - 1, -1);
        break;
      case 'ArrowRight':
        if (path === null || !isFolder) return;
        if (isOpen) to(at + 1, 1);
        else toggle(path, true);
        break;
      case 'ArrowLeft':
        if (path === null) return;
        if (isOpen) toggle(path, false);
        else to(this.indexOf(parentPath(path) ?? ''), 1);
        break;
      case 'Enter':
      case ' ':
        // The "more" button handles these keys itself.
        if (path === null) return;
        select(path);
        if (isFolder) toggle(path);
        break;
      default:
        return;
    }
    event.preventDefault();
  };

  /** Moves to the line at `index`, or to the next one in `direction` that can have the focus. */
  go(index: number, direction: number): void {
    const { shown, select } = this.props;
    for (let at = index; at >= 0 && at < shown.length; at += direction) {
      const each = shown[at];
      if (each === undefined || !isFocusable(each)) continue;
      this.cursor = { key: toKey(each), index: at };
      this.scrollTo(at);
      if (each.kind === 'line') select(each.path, true);
      return this.forceUpdate();
    }
  }

  isOpen(path: string): boolean {
    const { isFlat, model } = this.props;
    return !isFlat && model.getDirectory(path) !== undefined;
  }

  render() {
    this.sharedEnd = this.props.isFlat ? findSharedEnd(this.props.shown) : '';
    const { shown, selected, label } = this.props;
    const { top, height } = this.state;
    const from = Math.max(0, Math.floor(top / lineHeight) - overscanLines);
    const upto = Math.min(shown.length, Math.ceil((top + height) / lineHeight) + overscanLines);
    const at = this.indexOf(selected);
    // One line is always reachable with Tab. It is rendered even out of sight, or it would lose the focus.
    const tabStop =
      this.cursor?.index ??
      (at >= from && at < upto ? at : shown.findIndex((each, i) => i >= from && isFocusable(each)));
    const indexes = new Set(
      Array.from({ length: Math.max(0, upto - from) }, (_, i) => from + i),
    ).add(tabStop);
    const lines = [...indexes]
      .sort((a, b) => a - b)
      .map((i) => this.renderLine(shown[i], i, i === tabStop));
    return (
      <div
        class="pane tree"
        role="tree"
        aria-label={label}
        ref={this.pane}
        onScroll={() => this.measure()}
        onKeyDown={this.onKey}
      >
        <div class="all" role="presentation" style={{ height: `${shown.length * lineHeight}px` }}>
          {lines}
        </div>
      </div>
    );
  }

  renderLine(each: VisibleLine | undefined, index: number, isTabStop: boolean) {
    if (each === undefined) return null;
    const style = {
      top: `${index * lineHeight}px`,
      '--indent': `${(each.level - 1) * indentWidth}px`,
    };
    if (each.kind === 'waiting') {
      return (
        <div key={`?${each.path}`} class="line dim" role="presentation" style={style}>
          loading
        </div>
      );
    }
    const focus: FocusProps = {
      tabIndex: isTabStop ? 0 : -1,
      onFocus: () => {
        this.cursor = { key: toKey(each), index };
      },
    };
    return each.kind === 'more'
      ? this.renderMore(each, style, focus)
      : this.renderItem(each, style, focus);
  }

  renderMore(
    each: Extract<VisibleLine, { kind: 'more' }>,
    style: CSSProperties,
    focus: FocusProps,
  ) {
    const { path, level, more, list } = each;
    const text =
      more === 'looking' ? 'searching' : more === 'many' ? 'more' : `${formatNumber(more)} more`;
    const load = () => {
      // The button moves to the end of the new page, and the user wants to read on from here.
      const index = this.props.shown.indexOf(each);
      this.cursor = { key: '', index: index - 1 };
      this.props.loadNextPage(list);
    };
    return (
      <div key={`+${path}`} class="line dim" role="presentation" style={style}>
        {canLoadMore(each) ? (
          <button
            type="button"
            class="plain"
            role="treeitem"
            aria-level={level}
            {...focus}
            onClick={load}
          >
            {text}
          </button>
        ) : (
          <span>
            {text}
            {more === 'looking' ? '' : ': use a filter to narrow the list'}
          </span>
        )}
      </div>
    );
  }

  renderItem(each: Item, style: CSSProperties, focus: FocusProps) {
    const { path, name, level, line, place, of } = each;
    const { selected, nowMs, select, toggle, cells } = this.props;
    const { row, goneAtMs } = line;
    const folder = isDirectory(row) && goneAtMs === null;
    const isOpen = folder && this.isOpen(path);
    const kind =
      goneAtMs !== null ? ' gone' : line.litUntilMs > nowMs ? (folder ? ' stirred' : ' lit') : '';
    // The results of a filter have whole paths as names.
    const decoded = name === path ? formatEtcdKey(path) : formatEtcdName(path);
    const choose = () => {
      select(path);
      if (folder) toggle(path);
    };
    return (
      <div
        key={path}
        class={`line item${kind}`}
        role="treeitem"
        style={style}
        id={`at-${path}`}
        data-path={path}
        aria-level={level}
        aria-posinset={place}
        aria-setsize={of}
        aria-selected={path === selected}
        aria-expanded={folder ? isOpen : undefined}
        tabIndex={focus.tabIndex}
        onFocus={focus.onFocus}
        onClick={choose}
      >
        <span class={`mark${folder ? (isOpen ? ' open' : ' shut') : ''}`} aria-hidden="true" />
        <span class="name" title={decoded ?? name}>
          <bdi>
            {this.props.isFlat
              ? renderResultName(decoded ?? name, this.sharedEnd)
              : (decoded ?? name)}
            {folder ? '/' : ''}
          </bdi>
        </span>
        {cells(each)}
      </div>
    );
  }
}

/** Returns the last names that all of several results have in common, such as `/config/db.json`. */
function findSharedEnd(lines: readonly VisibleLine[]): string {
  const paths = lines.filter(({ kind }) => kind === 'line').map(({ path }) => path);
  let end = paths.length < 2 ? '' : (paths[0] ?? '');
  for (const path of paths) while (!path.endsWith(end)) end = end.replace(/^\/[^/]*/, '');
  return end;
}

/** A narrow list omits the shared end, so that it has room for the part that differs. */
const renderResultName = (name: string, sharedEnd: string) =>
  sharedEnd === '' || name === sharedEnd || !name.endsWith(sharedEnd) ? (
    name
  ) : (
    <>
      {name.slice(0, -sharedEnd.length)}
      <span class="shared-end">
        <span>{sharedEnd}</span>
      </span>
    </>
  );

/** Returns the width in pixels that the name column needs for the files among `lines`. */
export function measureNames(lines: readonly VisibleLine[]): number {
  let width = 0;
  for (const each of lines)
    if (each.kind === 'line' && !isDirectory(each.line.row))
      width = Math.max(width, (each.level - 1) * indentWidth + each.name.length * characterWidth);
  return width;
}

/** Renders the value, hint, size and revision of a file or directory. An etcd key has etcd's revision. */
export function fileCells({ path, name, line: { row, goneAtMs } }: Item, preview?: FilePreview) {
  const isInEtcd = session.hasEtcd && formatEtcdKey(path) !== null;
  const revision = isInEtcd ? (preview?.etcdRevision ?? 0) : getRevision(row);
  const isKey = name === path && formatEtcdKey(path) !== null;
  const hint = explainPath(path)?.brief ?? (isUnrootedName(path) ? 'no leading slash' : '');
  return (
    <>
      <span class="value">
        {isKey && <span class="tag">etcd</span>}
        {preview && <bdi class="excerpt">{renderExcerpt(preview.excerpt)}</bdi>}
        {hint !== '' && <span class="hint">{hint}</span>}
      </span>
      <span class="size">
        {goneAtMs !== null
          ? 'deleted'
          : 'entries' in row
            ? formatCount(row.entries, 'name')
            : formatByteSize(row.bytes)}
      </span>
      <span class="rev">
        <span class="sr">revision </span>
        <span>{revision === 0 ? '' : formatNumber(revision)}</span>
      </span>
    </>
  );
}

type BreadcrumbsProps = { readonly path: string; readonly go: (path: string) => void };

/** Renders a path as breadcrumbs. */
export function Breadcrumbs({ path, go }: BreadcrumbsProps) {
  const names = path === '/' ? [] : path.slice(1).split('/');
  let at = '/';
  const link = (target: string, text: string) => (
    <Link href={toUrl(target)} onFollow={() => go(target)}>
      {text}
    </Link>
  );
  const parts: ComponentChildren[] = [link('/', '/')];
  for (const name of names) {
    at = joinPath(at, name);
    parts.push(link(at, baseName(at)), at === path ? '' : '/');
  }
  return <span class="trail">{parts}</span>;
}
