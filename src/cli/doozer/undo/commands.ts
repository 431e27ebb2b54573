// The commands that an undo prints: to reverse it, to finish it, and to restore what it has skipped.
import { formatChangeReference } from '../../../base/index.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { findScopes, formatDoozerCommand } from '../files/undo-advice.ts';
import { listBackupWords, type UndoContext } from './options.ts';
import type { UndoRequest } from './request.ts';

export class UndoCommands {
  readonly #context: UndoContext;
  readonly #selection: Selection;
  readonly #targetWords: readonly string[];
  readonly #skipsLaterWrites: boolean;

  /** @param revision  the state of --to, since "10 minutes ago" would mean another one in a second run. */
  constructor(context: UndoContext, { change, selection }: UndoRequest, revision: number) {
    this.#context = context;
    this.#selection = selection;
    this.#targetWords = [
      ...(change === null
        ? ['--to', `doozer:${revision}`]
        : ['--change', formatChangeReference(change)]),
      ...(context.options.deleted ? ['--deleted'] : []),
    ];
    this.#skipsLaterWrites = change !== null || context.options.deleted === true;
  }

  formatRepeated(): string {
    return this.formatForPaths(this.#selection.words);
  }

  formatForced(): string {
    const insisting = this.#listInsistingWords(this.#skipsLaterWrites ? ['later-writes'] : []);
    return this.#format(...this.#selection.words, ...this.#targetWords, ...insisting);
  }

  formatForPaths(paths: readonly string[]): string {
    return this.#format(...paths, ...this.#targetWords, ...this.#listInsistingWords([]));
  }

  /** A job that is rewound to before its first run loses all of its files, which needs `most-files`. */
  formatForJobs(paths: readonly string[]): string {
    const doubt = this.#skipsLaterWrites ? 'later-writes' : 'most-files';
    return this.#format(...paths, ...this.#targetWords, ...this.#listInsistingWords([doubt]));
  }

  /** Without an id, a reversal for all of `/` would also discard every later write in the cluster. */
  formatReversal(changedPaths: readonly string[], id: string): string {
    const { matches, words } = this.#selection;
    const scopes = findScopes(changedPaths);
    const selectsSubtrees = !words.some((word) => /[*?]|^--kubernetes-namespace$/.test(word));
    return this.#format(
      ...(selectsSubtrees && scopes.every(matches) ? scopes : words),
      '--change',
      id,
    );
  }

  /** Returns another command than `undo`, for the same cluster. */
  formatOther(words: readonly string[]): string {
    return formatDoozerCommand(this.#context, ...words);
  }

  /** Repeats the doubts that this command has lifted, except that the next one asks again. */
  #listInsistingWords(added: readonly string[]): string[] {
    const { force, allow = [] } = this.#context.options;
    if (force) return ['--force'];
    const names = new Set([...allow, ...added]);
    return [...names].flatMap((name) => ['--allow', name]);
  }

  #format(...words: readonly string[]): string {
    return formatDoozerCommand(this.#context, 'undo', ...words, ...listBackupWords(this.#context));
  }
}
