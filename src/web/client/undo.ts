// Plans and applies the undo of one change as `doozer undo --change` does, from this node's history.
import { limits, undoActions } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { type Excerpt, previewBody } from '../../core/secrets/index.ts';
import {
  describeAction,
  describeGaps,
  describeLastCopies,
  formatChangeName,
  isGuess,
  listPlanWarnings,
  readIntent,
  skipReasons,
} from '../../core/undo/index.ts';
import { ignoreErrors } from '../../operations/errors.ts';
import { applySteps } from '../../operations/files/steps.ts';
import { isMoveTarget } from '../../operations/history/changes.ts';
import { formatUndoCommand, type PlannedUndo, planUndo } from '../../operations/undo/one-change.ts';
import type { PastFile, PlannedChange } from '../../operations/undo/plan.ts';
import { formatCount, formatNumber } from '../format.ts';
import { canWrite } from '../session.ts';
import { isSameBody } from '../stored.ts';
import { openWriter, toPartialFailure, toRequestError, withReader } from './connection.ts';
import type { Objection } from './programs.ts';
import { checkValues } from './programs.ts';

export type StepOutcome = 'applied' | 'excluded' | 'conflict' | 'lastCopy' | 'expired';

/** An excerpt is `null` where the file does not exist. */
export type UndoRow = {
  readonly path: string;
  readonly current: Excerpt | null;
  readonly past: Excerpt | null;
  /** The values before and after the undo. */
  readonly bodies: { readonly before: Uint8Array | null; readonly after: Uint8Array | null };
};

export const isRenamedHere = (revision: number): Promise<boolean> =>
  withReader((client) => isMoveTarget(client, revision));

/** The plan of one dialog, and the state that a second attempt continues from. */
export class UndoRun {
  readonly undo: PlannedUndo;
  readonly name: string;
  readonly isUndo: boolean;
  readonly isGuess: boolean;
  readonly #outcomeByPath = new Map<string, StepOutcome>();
  #writer: Client | null = null;

  constructor(undo: PlannedUndo) {
    this.undo = undo;
    this.name = formatChangeName(undo.change);
    this.isUndo = readIntent(undo.change.first.source).target !== null;
    this.isGuess = isGuess(undo.change);
  }

  /** @param revision Any write of the change. */
  static async plan(directory: string, revision: number): Promise<UndoRun> {
    return new UndoRun(await withReader((client) => planUndo(client, directory as Path, revision)));
  }

  formatCommand(...options: string[]): string {
    return formatUndoCommand(this.undo.directory, this.undo.change, ...options);
  }

  listWarnings(): string[] {
    const { plan } = this.undo;
    const gaps = plan.gapsEndRevision > 0 ? describeGaps(plan.gapsEndRevision) : null;
    return [describeLastCopies(plan), gaps, ...listPlanWarnings(plan)].filter(
      (text) => text !== null,
    );
  }

  /** Returns the first steps, in their order. */
  listSamples(): (UndoRow & { readonly action: string })[] {
    return this.undo.plan
      .listSteps()
      .slice(0, limits.webRows)
      .map(({ file }) => ({ ...this.#toRow(file), action: describeAction(file) }));
  }

  /** Those that were changed again come first, because the user can still act on them. */
  listSkips(): (UndoRow & { readonly text: string })[] {
    return this.undo.plan.skipped
      .toSorted((a, b) => Number(b.reason === 'changedLater') - Number(a.reason === 'changedLater'))
      .slice(0, limits.webRows)
      .map(({ file, reason }) => ({ ...this.#toRow(file), text: skipReasons[reason] }));
  }

  listPaths(...outcomes: StepOutcome[]): string[] {
    return [...this.#outcomeByPath]
      .filter(([, outcome]) => outcomes.includes(outcome))
      .map(([path]) => path);
  }

  /** Leaves out the excluded files and those that the user may not write, and offers the rest to the programs. */
  async prepare(excludedPaths: ReadonlySet<string>): Promise<Objection | null> {
    if (this.#writer !== null) await this.#settle();
    for (const { path } of this.undo.plan.changes) {
      if (this.#outcomeByPath.get(path) === 'applied') continue;
      this.#outcomeByPath.delete(path);
      if (excludedPaths.has(path)) this.#outcomeByPath.set(path, 'excluded');
      else if (!canWrite(path)) this.#outcomeByPath.set(path, 'conflict');
    }
    return checkValues(
      this.#listOpenSteps().map(({ file }) => ({
        path: file.path,
        body: this.#getBody(file.past),
      })),
    );
  }

  async apply(showProgress: (text: string) => void): Promise<void> {
    const { plan } = this.undo;
    this.#writer ??= openWriter({ action: undoActions.plain, undoes: this.name });
    const operation = { name: 'the undo', resumeAdvice: 'try again' };
    const rewrites = plan.rewrites
      .filter(({ path }) => canWrite(path))
      .map((file) => ({ file, dependsOn: undefined }));
    try {
      await applySteps(this.#writer, plan.readSteps(this.#listOpenSteps()), {
        ...operation,
        excludedPaths: this.listPaths('excluded', 'conflict'),
        onConflict: async (path, isDependent) =>
          void this.#outcomeByPath.set(path, isDependent ? 'lastCopy' : 'conflict'),
        onExpired: async (path) => void this.#outcomeByPath.set(path, 'expired'),
        onDone: (steps) => {
          for (const { remove, write } of steps) {
            const path = (write ?? remove)?.path ?? '';
            if (!this.#outcomeByPath.has(path)) this.#outcomeByPath.set(path, 'applied');
          }
          showProgress(this.formatProgress());
        },
      });
      await applySteps(this.#writer, plan.readSteps(rewrites), {
        ...operation,
        onConflict: async () => {},
      });
    } catch (error) {
      throw this.listPaths('applied').length === 0
        ? toRequestError(error, true)
        : toPartialFailure(error, this.formatProgress());
    }
  }

  formatProgress(): string {
    const { changes, skipped } = this.undo.plan;
    const total = changes.length - this.listPaths('excluded').length + skipped.length;
    return `Undid ${formatNumber(this.listPaths('applied').length)} of ${formatCount(total, 'file')}`;
  }

  close(): void {
    void this.#writer?.close();
  }

  /** Finds the files that a transaction without a response has written. */
  async #settle(): Promise<void> {
    for (const { file } of this.#listOpenSteps().slice(0, limits.transactionOperationsMax)) {
      const now = await withReader((client) =>
        client.get(file.path).catch(ignoreErrors('ERR_IS_DIRECTORY')),
      );
      if (isSameBody(now?.body ?? null, this.#getBody(file.past)))
        this.#outcomeByPath.set(file.path, 'applied');
    }
  }

  #listOpenSteps() {
    return this.undo.plan.listSteps().filter(({ file }) => !this.#outcomeByPath.has(file.path));
  }

  #getBody(version: PastFile | null): Uint8Array | null {
    return version && this.undo.bodies.get(version.body);
  }

  #toRow({ current, past, path }: PlannedChange): UndoRow {
    const [before, after] = [this.#getBody(current), this.#getBody(past)];
    return {
      path,
      current: before && previewBody(before, path),
      past: after && previewBody(after, path),
      bodies: { before, after },
    };
  }
}
