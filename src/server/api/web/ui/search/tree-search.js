/** @import { Model } from '../model.js' */
import { formatCount, formatNumber } from '../format.js';
import { html } from '../html.js';
import { ValueSearch } from './value-search.js';

/**
 * @typedef {{ filter: string, value: string }} SearchTerms
 * @typedef {object} TreeSearchDeps
 * @property {Model} model
 * @property {(list: string) => void} openList
 * @property {(list: string) => void} closeList
 * @property {() => void} onTermsChanged
 * @property {() => void} draw
 */

const typingMs = 250;
/** The node closes the stream after a much longer filter, and rejects a longer value. */
const lengthMax = { filter: 800, value: 200 };
/** @type {SearchTerms} */
export const noTerms = { filter: '', value: '' };

/** The two search fields above the tree, and their results. */
export class TreeSearch {
  /** They follow the fields after `typingMs`. */
  terms = noTerms;
  /** @type {ValueSearch | null} */
  valueSearch = null;
  /** The text in the fields, which every draw writes back. */
  #typed = noTerms;
  /** @type {string | null} */
  #listId = null;
  #typingTimer = 0;
  #deps;

  /** @param {TreeSearchDeps} deps */
  constructor(deps) {
    this.#deps = deps;
  }

  get isActive() {
    return this.#listId !== null || this.valueSearch !== null;
  }

  /** Replaces the text in the fields, and searches. @param {SearchTerms} typed */
  set(typed) {
    const { openList, closeList, draw } = this.#deps;
    const filter = typed.filter.trim().slice(0, lengthMax.filter);
    const value = typed.value.trim();
    const listId = filter !== '' && value === '' ? `f${filter}` : null;
    clearTimeout(this.#typingTimer);
    this.#typed = typed;
    this.terms = { filter, value };
    this.valueSearch?.cancel();
    this.valueSearch = value === '' ? null : new ValueSearch({ filter, text: value }, draw);
    if (listId === this.#listId) return;
    if (this.#listId !== null) closeList(this.#listId);
    if (listId !== null) openList(listId);
    this.#listId = listId;
  }

  repeat() {
    this.set(this.#typed);
  }

  /** Returns the results, or the tree if there is no search. */
  toLines() {
    const { model } = this.#deps;
    if (this.#listId !== null) return model.shownMatches(this.#listId);
    return this.valueSearch?.toLines() ?? model.shownTree();
  }

  render() {
    return html`
      <div class="filter" role="search">
        ${this.#renderField('filter', 'Path', 'text or glob')}
        ${this.#renderField('value', 'Value', 'any text')}
        <span id="filter-note" class="dim" role="status">${this.#renderNote()}</span>
      </div>`;
  }

  /** @param {keyof SearchTerms} name @param {string} label @param {string} hint */
  #renderField(name, label, hint) {
    const apply = () => {
      this.repeat();
      this.#deps.onTermsChanged();
    };
    const onInput = (/** @type {{ target: HTMLInputElement }} */ { target }) => {
      this.#typed = { ...this.#typed, [name]: target.value };
      clearTimeout(this.#typingTimer);
      this.#typingTimer = setTimeout(apply, typingMs);
    };
    const onKeyDown = (/** @type {KeyboardEvent} */ { key }) => {
      if (key === 'Escape') this.#typed = { ...this.#typed, [name]: '' };
      if (key === 'Escape' || key === 'Enter') apply();
    };
    return html`
      <label for=${name}>${label}</label>
      <input id=${name} type="search" value=${this.#typed[name]} placeholder=${hint} maxlength=${lengthMax[name]} spellcheck=${false}
        autocomplete="off" autocapitalize="off" aria-describedby="filter-note" onInput=${onInput} onKeyDown=${onKeyDown} />`;
  }

  #renderNote() {
    if (this.valueSearch !== null) return renderProgress(this.valueSearch);
    if (this.#listId === null) return null;
    const list = this.#deps.model.open.get(this.#listId);
    if (list?.loaded !== true || list.more === 'looking') return 'searching';
    return `${list.more === 0 ? '' : 'more than '}${formatNumber(list.lines.size)} found`;
  }
}

/** @param {ValueSearch} search */
function renderProgress(search) {
  const { state, matchByPath, searchedCount, unreadableCount, error } = search;
  const sentences = [
    `${formatNumber(matchByPath.size)} found in ${state === 'done' ? '' : 'the first '}${formatCount(searchedCount, 'file')}.`,
    unreadableCount > 0 && `${formatCount(unreadableCount, 'value')} could not be read.`,
    state === 'done' && matchByPath.size === 0 && 'Kubernetes Secrets are never searched.',
    state === 'searching' && 'Searching…',
    error !== '' && `The search failed: ${error}`,
  ];
  return html`${sentences.filter(Boolean).join(' ')}${state === 'paused' && html` <button type="button" class="plain" onClick=${() => search.resume()}>Continue</button>`}`;
}
