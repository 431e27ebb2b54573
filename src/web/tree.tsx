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
  readonly select: (path: string) => void;
  readonly toggle: (path: string, open?: boolean) => void;
  readonly loadNextPage: (list: OpenList) => void;
};

type TreeState = { readonly top: number; readonly height: number };

/**
 * Renders the tree or the filter results, with the usual keyboard navigation (arrows, Enter, Home,
 * End).
 */
export class Tree extends Component<TreeProps, TreeState> {
  pane = createRef<HTMLDivElement>();
  resizeObserver = new ResizeObserver(() => this.measure());
  /** Focus follows the selection only after the user has interacted with the tree. */
  wantsFocus = false;
  override state = { top: 0, height: 600 };

  override componentDidMount(): void {
    this.measure();
    if (this.pane.current !== null) this.resizeObserver.observe(this.pane.current);
    this.reveal();
  }

  override componentWillUnmount(): void {
    this.resizeObserver.disconnect();
  }

  override componentDidUpdate(before: TreeProps): void {
    if (before.selected !== this.props.selected) this.reveal();
    if (!this.wantsFocus) return;
    const item = this.pane.current?.querySelector<HTMLElement>('[tabindex="0"]') ?? null;
    if (item !== null && item !== document.activeElement) item.focus({ preventScroll: true });
    if (item !== null) this.wantsFocus = false;
  }

  measure(): void {
    if (this.pane.current === null) return;
    const { scrollTop, clientHeight } = this.pane.current;
    if (scrollTop !== this.state.top || clientHeight !== this.state.height) {
      this.setState({ top: scrollTop, height: clientHeight });
    }
  }

  /** Scrolls to the selected line. */
  reveal(): void {
    const at = this.indexOf(this.props.selected);
    const pane = this.pane.current;
    if (at < 0 || pane === null) return;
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
    const { shown, selected, toggle, select } = this.props;
    const at = this.indexOf(selected);
    const current = shown[at];
    const step = Math.max(1, Math.floor(this.state.height / lineHeight) - 1);
    const isOpen = this.isOpen(selected);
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
        if (current?.kind !== 'line' || !isDirectory(current.line.row)) return;
        if (isOpen) to(at + 1, 1);
        else toggle(selected, true);
        break;
      case 'ArrowLeft': {
        const parent = parentPath(selected);
        if (isOpen) toggle(selected, false);
        else if (parent !== null && this.indexOf(parent) >= 0) {
          this.wantsFocus = true;
          select(parent);
        }
        break;
      }
      case 'Enter':
      case ' ':
        if (current?.kind === 'line' && isDirectory(current.line.row)) toggle(selected);
        break;
      default:
        return;
    }
    event.preventDefault();
  };

  /** Selects the line at `index`, or the next selectable line in `direction`. */
  go(index: number, direction: number): void {
    const { shown, select } = this.props;
    for (let at = index; at >= 0 && at < shown.length; at += direction) {
      const each = shown[at];
      if (each?.kind !== 'line') continue;
      this.wantsFocus = true;
      select(each.path);
      return;
    }
  }

  isOpen(path: string): boolean {
    const { isFlat, model } = this.props;
    return !isFlat && model.getDirectory(path) !== undefined;
  }

  render() {
    const { shown, selected, label } = this.props;
    const { top, height } = this.state;
    const from = Math.max(0, Math.floor(top / lineHeight) - overscanLines);
    const upto = Math.min(shown.length, Math.ceil((top + height) / lineHeight) + overscanLines);
    const at = this.indexOf(selected);
    // One line is always reachable with Tab: the selected line, or else the first.
    const tabStop =
      at >= from && at < upto ? at : shown.findIndex(({ kind }, i) => kind === 'line' && i >= from);
    const lines = [];
    for (let i = from; i < upto; i++) lines.push(this.renderLine(shown[i], i, i === tabStop));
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
    if (each.kind === 'more') return this.renderMore(each, style);
    return this.renderItem(each, style, isTabStop);
  }

  renderMore({ path, more, list }: Extract<VisibleLine, { kind: 'more' }>, style: CSSProperties) {
    const text =
      more === 'looking' ? 'searching' : more === 'many' ? 'more' : `${formatNumber(more)} more`;
    const canAsk = more !== 'looking' && list.pages < limits.webRowPagesMax;
    return (
      <div key={`+${path}`} class="line dim" role="presentation" style={style}>
        {canAsk ? (
          <button
            type="button"
            class="plain"
            tabIndex={-1}
            onClick={() => this.props.loadNextPage(list)}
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

  renderItem(each: Item, style: CSSProperties, isTabStop: boolean) {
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
      this.wantsFocus = true;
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
        tabIndex={isTabStop ? 0 : -1}
        onClick={choose}
      >
        <span class={`mark${folder ? (isOpen ? ' open' : ' shut') : ''}`} aria-hidden="true" />
        <span class="name" title={decoded ?? name}>
          <bdi>
            {decoded ?? name}
            {folder ? '/' : ''}
          </bdi>
        </span>
        {cells(each)}
      </div>
    );
  }
}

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
