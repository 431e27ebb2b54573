/** @import { FilePreview } from '../route-types.ts' */
/** @import { Model, VisibleLine } from './model.js' */
/** @typedef {Extract<VisibleLine, { kind: 'line' }>} Item */
import { formatEtcdKey, formatEtcdName, isUnrootedName } from './etcd-keys.js';
import { formatCount, formatNumber, formatSize } from './format.js';
import { html } from './html.js';
import { getRevision, isDirectory } from './model.js';
import { baseName, joinPath, parentPath, toUrl } from './paths.js';
import { renderExcerpt } from './search/previews.js';
import { session } from './session.js';
import { Component, createRef } from './vendor/preact.js';
import { explainPath } from './words.js';

/**
 * The line height in pixels. It must match style.css, because only the visible lines are rendered.
 */
export const lineHeight = 24;
const overscanLines = 8;

/**
 * @typedef {{
 *   model: Model, shown: VisibleLine[], nowMs: number, draws: number,
 *   selected: string, kind: 'd' | null, label: string, cells: (each: Item, nowMs: number) => unknown,
 *   select: (path: string) => void, toggle: (path: string, open?: boolean) => void,
 *   more: (list: string) => void,
 * }} TreeProps
 */

/**
 * Renders the tree or the filter results, with the usual keyboard navigation (arrows, Enter, Home,
 * End).
 */
export class Tree extends Component {
  pane = createRef();
  /** Focus follows the selection only after the user has interacted with the tree. */
  wantsFocus = false;
  state = { top: 0, height: 600 };

  componentDidMount() {
    this.measure();
    this.sight = new ResizeObserver(() => this.measure());
    this.sight.observe(this.pane.current);
    this.reveal();
  }

  componentWillUnmount() {
    this.sight?.disconnect();
  }

  /** @param {TreeProps} before */
  componentDidUpdate(before) {
    if (before.selected !== this.props.selected) this.reveal();
    if (!this.wantsFocus) return;
    const item = this.pane.current.querySelector('[tabindex="0"]');
    if (item !== null && item !== document.activeElement) item.focus({ preventScroll: true });
    if (item !== null) this.wantsFocus = false;
  }

  measure() {
    const { scrollTop, clientHeight } = this.pane.current;
    if (scrollTop !== this.state.top || clientHeight !== this.state.height) {
      this.setState({ top: scrollTop, height: clientHeight });
    }
  }

  /** Scrolls to the selected line. */
  reveal() {
    const at = this.indexOf(this.props.selected);
    if (at < 0) return;
    const pane = this.pane.current;
    const [top, bottom] = [at * lineHeight, (at + 1) * lineHeight];
    if (top < pane.scrollTop) pane.scrollTop = top;
    else if (bottom > pane.scrollTop + pane.clientHeight)
      pane.scrollTop = bottom - pane.clientHeight;
  }

  /** @param {string} path */
  indexOf(path) {
    return this.props.shown.findIndex(
      (/** @type {VisibleLine} */ each) => each.kind === 'line' && each.path === path,
    );
  }

  /** @param {KeyboardEvent} event */
  onKey = (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { shown, selected, toggle, select } = this.props;
    const at = this.indexOf(selected);
    const current = shown[at];
    const step = Math.max(1, Math.floor(this.state.height / lineHeight) - 1);
    const isOpen = this.isOpen(selected);
    const to = (/** @type {number} */ index, /** @type {number} */ direction) =>
      this.go(index, direction);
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

  /**
   * Selects the line at `index`, or the next selectable line in direction `way`.
   * @param {number} index
   * @param {number} direction
   */
  go(index, direction) {
    const { shown, select } = this.props;
    for (let at = index; at >= 0 && at < shown.length; at += direction) {
      const each = shown[at];
      if (each?.kind !== 'line') continue;
      this.wantsFocus = true;
      select(each.path);
      return;
    }
  }

  /** @param {string} path */
  isOpen(path) {
    const { kind, model } = this.props;
    return kind !== null && model.open.has(kind + path);
  }

  render() {
    const { shown, selected, label } = /** @type {TreeProps} */ (this.props);
    const { top, height } = this.state;
    const from = Math.max(0, Math.floor(top / lineHeight) - overscanLines);
    const upto = Math.min(shown.length, Math.ceil((top + height) / lineHeight) + overscanLines);
    const at = this.indexOf(selected);
    // One line is always reachable with Tab: the selected line, or else the first.
    const tabStop =
      at >= from && at < upto ? at : shown.findIndex(({ kind }, i) => kind === 'line' && i >= from);
    const lines = [];
    for (let i = from; i < upto; i++) lines.push(this.line(shown[i], i, i === tabStop));
    return html`
      <div class="pane tree" role="tree" aria-label=${label} ref=${this.pane}
        onScroll=${() => this.measure()} onKeyDown=${this.onKey}>
        <div class="all" role="presentation" style=${{ height: `${shown.length * lineHeight}px` }}>${lines}</div>
      </div>
    `;
  }

  /** @param {VisibleLine | undefined} each @param {number} index @param {boolean} isTabStop */
  line(each, index, isTabStop) {
    if (each === undefined) return null;
    const style = { top: `${index * lineHeight}px`, '--indent': `${(each.level - 1) * 14}px` };
    if (each.kind === 'waiting') {
      return html`<div key=${`?${each.path}`} class="line dim" role="presentation" style=${style}>loading</div>`;
    }
    if (each.kind === 'more') return this.more(each, style);
    return this.item(each, style, isTabStop);
  }

  /** @param {Extract<VisibleLine, { kind: 'more' }>} each @param {object} style */
  more({ path, more, list }, style) {
    const open = this.props.model.open.get(list);
    const text =
      more === 'looking' ? 'searching' : more === 'many' ? 'more' : `${formatNumber(more)} more`;
    const canAsk = more !== 'looking' && (open?.pages ?? 1) < 10;
    return html`
      <div key=${`+${path}`} class="line dim" role="presentation" style=${style}>
        ${
          canAsk
            ? html`<button type="button" class="plain" tabindex="-1" onClick=${() => this.props.more(list)}>${text}</button>`
            : html`<span>${text}${more === 'looking' ? '' : ': use a filter to narrow the list'}</span>`
        }
      </div>
    `;
  }

  /** @param {Item} each @param {object} style @param {boolean} isTabStop */
  item(each, style, isTabStop) {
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
    return html`
      <div key=${path} class=${`line item${kind}`} role="treeitem" style=${style}
        id=${`at-${path}`} data-path=${path}
        aria-level=${level} aria-posinset=${place} aria-setsize=${of}
        aria-selected=${path === selected} aria-expanded=${folder ? isOpen : undefined}
        tabindex=${isTabStop ? 0 : -1} onClick=${choose}>
        <span class=${`mark${folder ? (isOpen ? ' open' : ' shut') : ''}`} aria-hidden="true"></span>
        <span class="name" title=${decoded ?? name}><bdi>${decoded ?? name}${folder ? '/' : ''}</bdi></span>
        ${cells(each, nowMs)}
      </div>
    `;
  }
}

/**
 * Renders the value, hint, size and revision of a file or directory. An etcd key has etcd's revision.
 * @param {Item} each
 * @param {FilePreview} [preview]
 */
export function fileCells({ path, name, line: { row, goneAtMs } }, preview) {
  const isInEtcd = session.hasEtcd && formatEtcdKey(path) !== null;
  const revision = isInEtcd ? (preview?.etcdRevision ?? 0) : getRevision(row);
  const isKey = name === path && formatEtcdKey(path) !== null;
  const hint = explainPath(path)?.brief ?? (isUnrootedName(path) ? 'no leading slash' : '');
  return html`
    <span class="value">
      ${isKey && html`<span class="tag">etcd</span>`}
      ${preview && html`<bdi class="excerpt">${renderExcerpt(preview.excerpt)}</bdi>`}
      ${hint !== '' && html`<span class="hint">${hint}</span>`}
    </span>
    <span class="size">${goneAtMs !== null ? 'deleted' : 'entries' in row ? formatCount(row.entries, 'name') : formatSize(row.bytes)}</span>
    <span class="rev"><span class="sr">revision </span><span>${revision === 0 ? '' : formatNumber(revision)}</span></span>
  `;
}

/**
 * Renders a path as breadcrumbs.
 * @param {{ path: string, go: (path: string) => void }} props
 */
export function Breadcrumbs({ path, go }) {
  const names = path === '/' ? [] : path.slice(1).split('/');
  let at = '/';
  const link = (/** @type {string} */ target, /** @type {string} */ text) => html`
    <a href=${toUrl(target)} onClick=${(/** @type {MouseEvent} */ event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      go(target);
    }}>${text}</a>`;
  /** @type {unknown[]} */
  const parts = [link('/', '/')];
  for (const name of names) {
    at = joinPath(at, name);
    parts.push(link(at, baseName(at)), at === path ? '' : '/');
  }
  return html`<span class="trail">${parts}</span>`;
}
