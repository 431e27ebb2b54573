// Plans and applies the undo of one change as `doozer undo --change` does, from this node's history.
import { formatShellCommand, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { type Excerpt, previewBody } from '../../core/secrets/index.ts';
import {
  describeAction,
  describeGaps,
  formatChangeName,
  isGuess,
  listPlanWarnings,
  readIntent,
  skipReasons,
} from '../../core/undo/index.ts';
import { isPartOfMove } from '../../operations/history/changes.ts';
import { toUndoPurpose, UndoExecution } from '../../operations/undo/execution.ts';
import { formatUndoCommand, type PlannedUndo, planUndo } from '../../operations/undo/one-change.ts';
import type { PastFile, PlannedChange } from '../../operations/undo/plan.ts';
import { adviseOnMovedQueues } from '../../operations/undo/queue-moves.ts';
import { formatCount, formatNumber } from '../format.ts';
import { canWrite } from '../session.ts';
import { openWriter, toStepsFailure, withReader } from './connection.ts';
import type { Objection } from './programs.ts';
import { checkValues } from './programs.ts';

/** An excerpt is `null` where the file does not exist. */
export type UndoRow = {
  readonly path: string;
  readonly current: Excerpt | null;
  readonly past: Excerpt | null;
  /** The values before and after the undo. */
  readonly bodies: { readonly before: Uint8Array | null; readonly after: Uint8Array | null };
};

export const isRenamed = (revision: number): Promise<boolean> =>
  withReader((client) => isPartOfMove(client, revision));

/** The plan of one dialog, and the state that a second attempt continues from. */
export class UndoRun {
  readonly undo: PlannedUndo;
  readonly name: string;
  readonly isUndo: boolean;
  readonly isGuess: boolean;
  readonly execution: UndoExecution;
  #writer: Client | null = null;

  constructor(undo: PlannedUndo) {
    this.undo = undo;
    this.execution = new UndoExecution(undo.plan);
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
    return [gaps, ...listPlanWarnings(plan)].filter((text) => text !== null);
  }

  listQueueAdvice(): string[] {
    return adviseOnMovedQueues(this.undo.plan, (words) => formatShellCommand(['doozer', ...words]));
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

  /** Leaves out the excluded files and those that the user may not write, and offers the rest to the programs. */
  prepare(excludedPaths: ReadonlySet<string>): Promise<Objection | null> {
    const { execution } = this;
    execution.exclude((path) =>
      excludedPaths.has(path) ? 'excluded' : canWrite(path) ? null : 'conflict',
    );
    return checkValues(
      execution
        .listOpenSteps()
        .map(({ file }) => ({ path: file.path, body: this.#getBody(file.past) })),
    );
  }

  async apply(showProgress: (text: string) => void): Promise<void> {
    this.#writer ??= openWriter(toUndoPurpose(this.undo.plan, this.undo.reference));
    const onProgress = (): void => showProgress(this.formatProgress());
    try {
      await this.execution.apply(this.#writer, { resumeAdvice: 'try again', onProgress });
    } catch (error) {
      throw toStepsFailure(error, this.execution.appliedCount === 0 ? null : this.formatProgress());
    }
  }

  formatProgress(): string {
    const { changes, skipped } = this.undo.plan;
    const omittedCount = this.execution.listPaths('excluded', 'alreadyUndone').length;
    const total = changes.length + skipped.length - omittedCount;
    return `Undid ${formatNumber(this.execution.appliedCount)} of ${formatCount(total, 'file')}`;
  }

  close(): void {
    void this.#writer?.close();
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
