import type { TargetedEvent } from 'preact';
import { limits } from '../../base/index.ts';
import { hasRevealedValues, hideRevealedValues } from '../decoded-values.tsx';
import { formatCount, formatNumber } from '../format.ts';
import type { ListId } from '../list-id.ts';
import type { Model } from '../model.ts';
import { isControlPath } from '../paths.ts';
import { DeletedPaths } from './deleted-paths.tsx';
import type { Previews } from './previews.tsx';
import { ValueSearch } from './value-search.ts';

export type SearchTerms = { filter: string; value: string };

export type TreeSearchDeps = {
  readonly model: Model;
  readonly previews: Previews;
  readonly openList: (id: ListId) => void;
  readonly closeList: (id: ListId) => void;
  readonly onTermsChanged: () => void;
  readonly draw: () => void;
  readonly go: (path: string) => void;
};

const typingMs = 250;
/** The node closes the stream after a much longer filter, and rejects a longer value. */
const lengthMax = { filter: 800, value: limits.webSearchLengthMax };
export const noTerms: SearchTerms = { filter: '', value: '' };

/** The search fields and the switch for secrets above the tree, and the search results. */
export class TreeSearch {
  /** They follow the fields after `typingMs`. */
  terms = noTerms;
  valueSearch: ValueSearch | null = null;
  /** The text in the fields, which every draw writes back. */
  #typed = noTerms;
  #listId: Extract<ListId, { kind: 'filter' }> | null = null;
  #typingTimer = 0;
  #isMasked = true;
  readonly #deps: TreeSearchDeps;

  constructor(deps: TreeSearchDeps) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return this.#listId !== null || this.valueSearch !== null;
  }

  /** Replaces the text in the fields, and searches. */
  set(typed: SearchTerms): void {
    const { openList, closeList, draw } = this.#deps;
    const filter = typed.filter.trim().slice(0, lengthMax.filter);
    const value = typed.value.trim();
    const listId =
      filter !== '' && value === '' ? ({ kind: 'filter', text: filter } as const) : null;
    clearTimeout(this.#typingTimer);
    this.#typed = typed;
    this.terms = { filter, value };
    this.valueSearch?.cancel();
    this.valueSearch =
      value === ''
        ? null
        : new ValueSearch({ filter, text: value, isMasked: this.#isMasked }, draw);
    if (listId?.text === this.#listId?.text) return;
    if (this.#listId !== null) closeList(this.#listId);
    if (listId !== null) openList(listId);
    this.#listId = listId;
  }

  repeat(): void {
    this.set(this.#typed);
  }

  get #showsSecrets(): boolean {
    return !this.#isMasked || hasRevealedValues();
  }

  #toggleMask = () => {
    this.#isMasked = this.#showsSecrets;
    if (this.#isMasked) hideRevealedValues();
    this.#deps.previews.setMasked(this.#isMasked);
    this.repeat();
    this.#deps.onTermsChanged();
  };

  /** Returns the results, or the tree if there is no search. */
  toLines() {
    const { model } = this.#deps;
    if (this.#listId !== null) return model.shownMatches(this.#listId);
    return this.valueSearch?.toLines() ?? model.shownTree();
  }

  render() {
    return (
      <div class="filter" role="search">
        {this.#renderField('filter', 'Path', 'text or glob')}
        {this.#renderField('value', 'Value', 'any text')}
        <button type="button" class="plain" onClick={this.#toggleMask}>
          {this.#showsSecrets ? 'Hide secrets' : 'Show secrets'}
        </button>
        <span id="filter-note" class="dim" role="status">
          {this.#renderNote()}
        </span>
        {this.#renderDeleted()}
      </div>
    );
  }

  #renderDeleted() {
    const list = this.#listId && this.#deps.model.getList(this.#listId);
    if (list?.loaded !== true || list.more === 'looking') return null;
    const { filter } = this.terms;
    return (
      <DeletedPaths
        key={filter}
        filter={filter}
        startsAtOnce={list.lines.keys().every(isControlPath)}
        go={this.#deps.go}
      />
    );
  }

  #renderField(name: keyof SearchTerms, label: string, hint: string) {
    const apply = () => {
      this.repeat();
      this.#deps.onTermsChanged();
    };
    const onInput = ({ currentTarget }: TargetedEvent<HTMLInputElement>) => {
      this.#typed = { ...this.#typed, [name]: currentTarget.value };
      clearTimeout(this.#typingTimer);
      this.#typingTimer = setTimeout(apply, typingMs);
    };
    const onKeyDown = ({ key }: KeyboardEvent) => {
      if (key === 'Escape') this.#typed = { ...this.#typed, [name]: '' };
      if (key === 'Escape' || key === 'Enter') apply();
    };
    return (
      <>
        <label for={name}>{label}</label>
        <input
          id={name}
          type="search"
          value={this.#typed[name]}
          placeholder={hint}
          maxLength={lengthMax[name]}
          spellcheck={false}
          autocomplete="off"
          autocapitalize="off"
          aria-describedby="filter-note"
          onInput={onInput}
          onKeyDown={onKeyDown}
        />
      </>
    );
  }

  #renderNote() {
    if (this.valueSearch !== null) return renderProgress(this.valueSearch);
    if (this.#listId === null) return null;
    const list = this.#deps.model.getList(this.#listId);
    if (list?.loaded !== true || list.more === 'looking') return 'searching';
    return `${list.more === 0 ? '' : 'more than '}${formatNumber(list.lines.size)} found`;
  }
}

function renderProgress(search: ValueSearch) {
  const { state, matchByPath, searchedCount, unreadableCount, error } = search;
  const sentences = [
    `${formatNumber(matchByPath.size)} found in ${state === 'done' ? '' : 'the first '}${formatCount(searchedCount, 'file')}.`,
    unreadableCount > 0 && `${formatCount(unreadableCount, 'value')} could not be read.`,
    state === 'done' && matchByPath.size === 0 && 'Kubernetes Secrets are never searched.',
    state === 'searching' && 'Searching…',
    error !== '' && `The search failed: ${error}`,
  ];
  return (
    <>
      {sentences.filter(Boolean).join(' ')}
      {state === 'paused' && (
        <>
          {' '}
          <button type="button" class="plain" onClick={() => search.resume()}>
            Continue
          </button>
        </>
      )}
    </>
  );
}
