// Reads and writes the old versions for an undo that the node has planned.
import { formatShellCommand, listAttempts } from '../../base/index.ts';
import type { ReplacedPage, UndoSummary } from '../../server/api/web/page-types/index.ts';
import { beginUndo, type Change, getJson, RequestError, transact } from '../api.ts';
import { askPrograms } from './ask-programs.tsx';
import { splitIntoBatches } from './batches.ts';
import { canEdit } from './file-actions.tsx';
import { areInState, type FileState } from './first-attempt.ts';

export type Step = {
  readonly path: string;
  readonly bodyBase64: string;
  /** The file's expected revision, or 0 if it must not exist. */
  readonly revision: number;
  readonly isDeletion: boolean;
  /** The position of the step that must not have been skipped. */
  readonly dependency: number | undefined;
};

export type StepOutcome = 'applied' | 'excluded' | 'conflict' | 'tooLarge' | 'lastCopy';

export const formatUndoCommand = ({ directory, name }: UndoSummary, ...options: string[]): string =>
  formatShellCommand(['doozer', 'undo', directory, '--change', name, ...options]);

const toFileState = ({ bodyBase64, isDeletion, path }: Step): FileState => ({
  path,
  bodyBase64: isDeletion ? null : bodyBase64,
});

/** The state that a second attempt in the same dialog continues from. */
export class UndoRun {
  /** Empty until `apply` has read them. */
  steps: readonly Step[] = [];
  readonly outcomes = new Map<Step, StepOutcome>();
  #rewrites: readonly Step[] | null = null;
  /** The transaction whose outcome is unknown. */
  #stepsInDoubt: readonly Step[] = [];
  readonly #undo: UndoSummary;
  readonly #change: Change;

  constructor(undo: UndoSummary) {
    this.#undo = undo;
    this.#change = beginUndo(undo.undoId, undo.name);
  }

  listPaths(...outcomes: (StepOutcome | undefined)[]): string[] {
    return this.steps
      .filter((step) => outcomes.includes(this.outcomes.get(step)))
      .map(({ path }) => path);
  }

  /** Resolves with false if a program objects, and the user then cancels. */
  async askPrograms(excludedPaths: ReadonlySet<string>): Promise<boolean> {
    if (this.#rewrites === null) await this.#read();
    if (await areInState(this.#stepsInDoubt.map(toFileState)))
      this.#record(this.#stepsInDoubt, 'applied');
    this.#stepsInDoubt = [];
    const files = this.steps
      .filter(
        (step) =>
          this.outcomes.get(step) !== 'applied' &&
          !excludedPaths.has(step.path) &&
          canEdit(step.path),
      )
      .map(toFileState);
    return askPrograms('Change', this.#undo.directory, files);
  }

  async apply(excludedPaths: ReadonlySet<string>, onProgress: () => void): Promise<void> {
    const rewrites = this.#rewrites ?? (await this.#read());
    for (const steps of [this.steps, rewrites]) {
      const open = steps.filter((step) => this.outcomes.get(step) !== 'applied');
      for (const step of open) {
        this.outcomes.delete(step);
        if (excludedPaths.has(step.path)) this.outcomes.set(step, 'excluded');
        else if (!canEdit(step.path)) this.outcomes.set(step, 'conflict');
      }
      const writable = open.filter((step) => !this.outcomes.has(step));
      for (const { files, isTooLarge } of splitIntoBatches(writable, ({ path }) => [path, path])) {
        if (isTooLarge) this.#record(files, 'tooLarge');
        else await this.#applyBatch(files);
        onProgress();
      }
    }
  }

  /** Reads all old values first, because the undo's own writes may push them out of the history. */
  async #read(): Promise<readonly Step[]> {
    const { directory, firstRevision, lastRevision, rewrites, sender, steps } = this.#undo;
    const query = new URLSearchParams({ path: directory, sender, max: String(lastRevision) });
    const fileByRevision = new Map<number, ReplacedPage['files'][number]>();
    let min: number | null = firstRevision;
    while (min !== null) {
      const page: ReplacedPage = await getJson(`/$replaced?${query}&min=${min}`);
      for (const file of page.files) fileByRevision.set(file.revision, file);
      min = page.next;
    }
    const toStep = ([source, revision, dependency]: UndoSummary['steps'][number]): Step => {
      const file = fileByRevision.get(source);
      if (file === undefined)
        throw new RequestError('rejected', 'The change is no longer readable');
      const { bodyBase64, path } = file;
      return {
        path,
        bodyBase64: bodyBase64 ?? '',
        revision,
        isDeletion: bodyBase64 === null,
        dependency,
      };
    };
    this.steps = steps.map(toStep);
    this.#rewrites = rewrites.map(toStep);
    return this.#rewrites;
  }

  /** Applies the steps whose files are unchanged. */
  async #applyBatch(batch: readonly Step[]): Promise<void> {
    const deletesLastCopy = ({ dependency = -1 }: Step): boolean => {
      const source = this.steps[dependency];
      return source !== undefined && (this.outcomes.get(source) ?? 'applied') !== 'applied';
    };
    for (const { items, halve } of listAttempts(batch)) {
      const hasLastCopy = items.some(deletesLastCopy);
      if (!hasLastCopy && (await this.#tryWrite(items))) this.#record(items, 'applied');
      else if (items.length > 1) halve();
      else this.#record(items, hasLastCopy ? 'lastCopy' : 'conflict');
    }
  }

  async #tryWrite(steps: readonly Step[]): Promise<boolean> {
    const compares = steps.map(({ path, revision }) => ({ compare: 'changed', path, revision }));
    const ifTrue = steps.map(({ bodyBase64, isDeletion, path }) =>
      isDeletion ? { operation: 'del', path } : { operation: 'set', path, bodyBase64 },
    );
    try {
      return (await transact({ compares, ifTrue }, this.#change)).succeeded;
    } catch (error) {
      if (error instanceof RequestError && [409, 412].includes(error.status)) return false;
      if (error instanceof RequestError && error.outcome === 'unknown') this.#stepsInDoubt = steps;
      throw error;
    }
  }

  #record(steps: readonly Step[], outcome: StepOutcome): void {
    for (const step of steps) this.outcomes.set(step, outcome);
  }
}
