// The state of a run's data, as `doozer run NAME` and the log show it.
import { errorMessage, getErrorCode } from '../../base/index.ts';
import { ChoiceNeeded, type KeptView } from '../run-state/index.ts';
import type { KeptData } from './kept-data.ts';

export type DataViewsDeps = {
  readonly readViews: () => readonly KeptView[];
  readonly writeViews: (views: readonly KeptView[]) => void;
  readonly log: (line: string) => void;
  /** Returns a line for each command that answers the view's question. */
  readonly describeChoices: (view: KeptView) => readonly string[];
};

export function describeError(error: unknown): string {
  if (getErrorCode(error) === 'ENOSPC') {
    return 'the disk is full: a save needs space for the changed files, and a load for all files; earlier loads may have left copies in .doozer/replaced* and .doozer/unsaved-*';
  }
  return errorMessage(error);
}

export const toFailureView = (error: unknown): Partial<KeptView> => ({
  problem: describeError(error),
  question: error instanceof ChoiceNeeded ? error.question : null,
});

export class DataViews {
  readonly #deps: DataViewsDeps;
  readonly #views = new Map<KeptData, KeptView>();
  #loggedLoadProblem: string | null = null;

  constructor(deps: DataViewsDeps, all: readonly KeptData[]) {
    this.#deps = deps;
    const stored = deps.readViews();
    for (const data of all) {
      const { folder, store } = data.view;
      const before = stored.find((one) => one.folder === folder && one.store === store);
      const none = { savedAt: null, isConsistent: true, problem: null };
      this.#views.set(data, { ...(before ?? none), ...data.view, question: null });
    }
  }

  get questionIds(): readonly string[] {
    return [...this.#views.values()].flatMap(({ question }) => question?.id ?? []);
  }

  update(all: readonly KeptData[], changes: Partial<KeptView>): void {
    for (const [data, view] of this.#views) {
      if (all.includes(data)) this.#views.set(data, { ...view, ...changes });
    }
    // A run without data retains the views of the previous command, which name its directories.
    if (this.#views.size > 0) this.#deps.writeViews([...this.#views.values()]);
  }

  /** Shows and logs why the program does not start yet. */
  showLoadFailure(all: readonly KeptData[], error: unknown): void {
    const problem = describeError(error);
    this.update([...this.#views.keys()], { problem: null, question: null });
    this.update(all, { problem });
    this.update(all.slice(0, 1), toFailureView(error));
    if (problem === this.#loggedLoadProblem) return;
    this.#loggedLoadProblem = problem;
    const paths = all.map(({ view }) => `"${view.folder}"`).join(', ');
    this.#logProblem(`${problem}; ${paths === '' ? 'retrying' : `waiting for ${paths}`}`, all[0]);
  }

  logLosses(all: readonly KeptData[]): void {
    const losses = new Set(all.flatMap((data) => this.#views.get(data)?.loss ?? []));
    for (const loss of losses) this.#deps.log(`the program starts from ${loss}`);
  }

  /** Shows that the data is ready, or that another machine is responsible for it. */
  clearProblems(all: readonly KeptData[]): void {
    this.#loggedLoadProblem = null;
    this.update(all, { problem: null, question: null });
  }

  /** Shows the result of a periodic save, and logs it if it has made the state better or worse. */
  showSave(data: KeptData, changes: Partial<KeptView>): void {
    const before = this.#views.get(data);
    this.update([data], changes);
    const line = before === undefined ? null : describeChange(before, { ...before, ...changes });
    if (line !== null) this.#logProblem(line, data);
  }

  /** Logs each item that lacks its final save. `reason` applies if no attempt has failed. */
  reportUnsaved(reason: string): void {
    for (const [data, view] of this.#unsaved()) {
      const isSaveProblem = ![null, this.#loggedLoadProblem].includes(view.problem);
      const problem = isSaveProblem ? view.problem : reason;
      this.update([data], { problem, question: null });
      this.#deps.log(`the latest changes in "${view.folder}" were NOT SAVED: ${problem}`);
    }
  }

  #unsaved(): readonly (readonly [KeptData, KeptView])[] {
    return [...this.#views].filter(([, { isCopy, isFinal }]) => !isCopy && isFinal !== true);
  }

  #logProblem(line: string, data: KeptData | undefined): void {
    const { describeChoices, log } = this.#deps;
    const view = data && this.#views.get(data);
    for (const one of [line, ...(view ? describeChoices(view) : [])]) log(one);
  }
}

function describeChange(before: KeptView, now: KeptView): string | null {
  const { consistentAt, folder, isConsistent, problem } = now;
  if (problem !== null) return problem === before.problem ? null : `NOT SAVED: ${problem}`;
  if (isConsistent) {
    if (!before.isConsistent) return `the save of "${folder}" is consistent again`;
    return before.problem === null ? null : `"${folder}" is saved again`;
  }
  if (!before.isConsistent && before.problem === null) return null;
  const fallback = consistentAt
    ? `the consistent save of ${consistentAt} is retained`
    : 'there is no consistent save';
  return `the save of "${folder}" is NOT CONSISTENT, because too much changes at once (see --before-save); ${fallback}`;
}
