// Confirms a save, and first offers the value to the programs that follow the file.

import { RequestError } from '../api.ts';
import type { ProgramReport } from '../client/program-report.ts';
import type { Objection } from '../client/programs.ts';
import { formatPath, formatRevision } from '../etcd-keys.ts';
import { loadOperations } from '../load-operations.ts';
import { expectConfirmation } from '../programs.tsx';
import { renderObjection } from './ask-programs.tsx';
import { type Confirmation, confirmAction, notify } from './confirm.tsx';

type Check = { readonly report: ProgramReport; readonly objection: Objection | null };

export type Saved = { readonly revision: number; readonly notice: string };

export const toSaved = (path: string, revision: number): Saved => ({
  revision,
  notice: `Saved ${formatPath(path)} at ${formatRevision(path, revision)}.`,
});

type Save = Omit<Confirmation, 'run'> & {
  readonly path: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Resolves with `null` if it wrote nothing, and the dialog should close. */
  readonly write: () => Promise<Saved | null>;
};

/** Resolves when the last dialog has closed, with the objection if that is why nothing was saved. */
export async function confirmCheckedSave(
  save: Save,
): Promise<{ isSaved: boolean; objection: Objection | null }> {
  const state = {
    check: null as Check | null,
    isSaved: false,
    isCancelled: false,
    isInDoubt: false,
  };
  const write = async ({ report }: Check): Promise<string | null> => {
    const saved = await save.write().catch((error: unknown) => {
      state.isInDoubt ||= error instanceof RequestError && error.outcome === 'unknown';
      throw error;
    });
    if (saved === null) return null;
    state.isSaved = true;
    expectConfirmation(save.path, saved.revision, report);
    if (report.unchecked.length > 0) {
      notify(`${saved.notice} It is not confirmed: ${report.unchecked.join('; ')}.`, 'bad');
      return null;
    }
    return report.programs.length === 0
      ? `${saved.notice} No program follows it, so no schema has checked it.`
      : saved.notice;
  };
  state.isCancelled = !(await confirmAction({
    ...save,
    run: async (_, showProgress) => {
      showProgress('Checking with the programs…');
      // A second attempt may follow a write with an unknown outcome, and must not report "Not saved".
      if (!state.isInDoubt || state.check === null)
        state.check = await (await loadOperations()).offerValue(save.path, save.bytes);
      showProgress('');
      return state.isCancelled || state.check.objection !== null ? null : write(state.check);
    },
  }));
  const { check } = state;
  if (state.isCancelled || !check?.objection) return { isSaved: state.isSaved, objection: null };
  let objection: Objection | null = check.objection;
  await confirmAction({
    title: `Save ${formatPath(save.path)} anyway?`,
    body: (
      <>
        {renderObjection(check.objection)}
        <p>{check.objection.warning}</p>
      </>
    ),
    action: 'Save anyway',
    isDestructive: true,
    run: () => {
      // The write may be applied even if it fails.
      objection = null;
      return write(check);
    },
  });
  return { isSaved: state.isSaved, objection };
}
