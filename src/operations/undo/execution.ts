// Writes the plan of an undo, and records what became of each file.
import {
  type ChangePurpose,
  type ChangeReference,
  formatChangeReference,
  isChangeId,
  limits,
  undoActions,
} from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { ignoreErrors, throwWithUnknownEffect } from '../errors.ts';
import { applySteps, type BulkOperation } from '../files/steps.ts';
import type { FilePlan, PlannedChange } from './plan.ts';

type Failure = 'conflict' | 'lastCopy' | 'expired';
/** `alreadyUndone` means that another client has restored the file since the plan was made. */
type Outcome = 'applied' | 'alreadyUndone' | 'excluded' | Failure;
/** Returns the outcome of a file that must not be written, or else `null`. */
type Exclusion = (path: string) => 'excluded' | 'conflict' | null;

type AttemptOptions = Pick<BulkOperation, 'resumeAdvice' | 'notify' | 'show'> & {
  readonly onSkipped?: (path: string, reason: Failure) => Promise<void>;
  readonly onProgress?: () => void;
};

/** Returns what the history records about an undo of `undone`. */
export function toUndoPurpose(
  { forcedCount, undoneSenders }: FilePlan,
  undone: ChangeReference,
  isLastCommand = false,
): Pick<ChangePurpose, 'action' | 'undoes'> {
  const [sender = '', other] = undoneSenders;
  return {
    action: undoActions[isLastCommand ? 'last' : forcedCount > 0 ? 'forced' : 'plain'],
    undoes: other === undefined && isChangeId(sender) ? sender : formatChangeReference(undone),
  };
}

/** After a failure, another `apply` continues with the files that are left. */
export class UndoExecution {
  readonly #plan: FilePlan;
  readonly #outcomeByPath = new Map<string, Outcome>();
  #exclusion: Exclusion = () => null;
  #hasWritten = false;
  appliedCount = 0;

  constructor(plan: FilePlan) {
    this.#plan = plan;
  }

  listPaths(...outcomes: Outcome[]): string[] {
    const paths: string[] = [];
    for (const [path, outcome] of this.#outcomeByPath)
      if (outcomes.includes(outcome)) paths.push(path);
    return paths;
  }

  /** Chooses the files of the next attempt, which also retries those that were skipped. */
  exclude(exclusion: Exclusion): void {
    this.#exclusion = exclusion;
    for (const path of this.listPaths('excluded', 'conflict', 'lastCopy'))
      this.#outcomeByPath.delete(path);
    for (const { path } of this.#plan.changes) {
      const outcome = exclusion(path);
      if (outcome !== null) this.#record(path, outcome);
    }
  }

  listOpenSteps(): ReturnType<FilePlan['listSteps']> {
    return this.#plan.listSteps().filter(({ file }) => !this.#outcomeByPath.has(file.path));
  }

  /** The change of `client` must have the purpose from `toUndoPurpose`. @throws as `applySteps` does. */
  async apply(
    client: Client,
    { onProgress, onSkipped, ...options }: AttemptOptions,
  ): Promise<void> {
    const plan = this.#plan;
    const name = 'the undo';
    const skip = async (path: string, reason: Failure): Promise<void> => {
      this.#record(path, reason);
      await onSkipped?.(path, reason);
    };
    const steps = await this.#listUnwrittenSteps(client);
    const fileByPath = new Map<string, PlannedChange>(steps.map(({ file }) => [file.path, file]));
    const isDone = async (path: string): Promise<boolean> => {
      const file = fileByPath.get(path);
      if (file === undefined || !(await this.#isUndone(client, file))) return false;
      this.#record(path, 'alreadyUndone');
      return true;
    };
    this.#hasWritten = true;
    await applySteps(client, plan.readSteps(steps), {
      ...options,
      name,
      stepCount: steps.length,
      excludedPaths: this.listPaths('excluded', 'conflict'),
      isDone,
      onConflict: (path, isDependent) => skip(path, isDependent ? 'lastCopy' : 'conflict'),
      onExpired: (path) => skip(path, 'expired'),
      onDone: (done) => {
        for (const { remove, write } of done)
          this.#record((write ?? remove)?.path ?? '', 'applied');
        onProgress?.();
      },
    });
    const rewrites = plan.rewrites
      .filter(({ path }) => this.#exclusion(path) === null)
      .map((file) => ({ file, dependsOn: undefined }));
    const operation = { name, resumeAdvice: options.resumeAdvice, onConflict: async () => {} };
    const rewriting = applySteps(client, plan.readSteps(rewrites), operation);
    await (steps.length === 0 ? rewriting : rewriting.catch(throwWithUnknownEffect));
  }

  #record(path: string, outcome: Outcome): void {
    if (this.#outcomeByPath.has(path)) return;
    this.#outcomeByPath.set(path, outcome);
    if (outcome === 'applied') this.appliedCount += 1;
  }

  /**
   * Omits the files that another undo has written, or a transaction whose response was lost. Both write in
   * the order of the steps, so the search ends at the first batch without such a file.
   */
  async #listUnwrittenSteps(client: Client): Promise<ReturnType<FilePlan['listSteps']>> {
    const steps = this.listOpenSteps();
    for (let at = 0; at < steps.length; at += limits.transactionOperationsMax) {
      const files = steps.slice(at, at + limits.transactionOperationsMax).map(({ file }) => file);
      const flags = await Promise.all(files.map((file) => this.#isUndone(client, file)));
      if (!flags.includes(true)) break;
      for (const { path } of files.filter((_, i) => flags[i]))
        this.#record(path, this.#hasWritten ? 'applied' : 'alreadyUndone');
    }
    return steps.filter(({ file }) => !this.#outcomeByPath.has(file.path));
  }

  async #isUndone(client: Client, { current, past, path }: PlannedChange): Promise<boolean> {
    const entry = await client.stat(path).catch(ignoreErrors('ERR_NOT_DIRECTORY'));
    if (entry?.kind !== 'file') return past === null;
    if (past === null || entry.revision === current?.revision) return false;
    const file = await client.get(path).catch(ignoreErrors('ERR_IS_DIRECTORY'));
    if (file?.lease !== (past.expiry ?? 0)) return false;
    return this.#plan.bodies.fingerprint(file.body) === past.fingerprint;
  }
}
