import {
  changeNonceLimit,
  formatChangeId,
  formatRevisionRange,
  isExpiry,
} from '../../base/index.ts';
import type { HistoryEntry } from '../../operations/history/pages.ts';
import { beginUndo, deleteFile, describeFailure, RequestError, writeFile } from '../api.ts';
import { ChangedSettings } from '../changed-settings.tsx';
import { Diff } from '../diff.tsx';
import { formatPath, formatRevision } from '../etcd-keys.ts';
import { loadOperations, readChange } from '../load-operations.ts';
import { isSameBody, readPath } from '../stored.ts';
import { requireConnection } from '../stream.ts';
import { confirmDespite } from './ask-programs.tsx';
import { confirmAction, notify } from './confirm.tsx';
import { writeOnce } from './first-attempt.ts';
import { redoWarning, undoChange } from './undo-change.tsx';

/**
 * Returns a file to its state before a change. That takes one click if it undoes only that change.
 * If it would also undo later changes, delete the file, lose a lease, take back an undo or overrule
 * a program on a file that expires, the user confirms a diff.
 */
export async function revert(
  { kind, movedTo, path, revision, wasLeased }: HistoryEntry,
  isUndo: boolean,
): Promise<void> {
  try {
    await requireConnection();
    const { checkValues, isRenamed, readChangeExpiry } = await loadOperations();
    // Reverting only one of the two names would leave no copy, or two.
    if (movedTo !== undefined || (await isRenamed(revision)))
      return await undoChange('/', revision);
    const [bodies, { version }, past] = await Promise.all([
      readChange({ path, revision }),
      readPath(path),
      wasLeased ? readChangeExpiry(path, revision) : null,
    ]);
    const before = past?.hasPassed ? null : bodies.before;
    const state = `its state before ${formatRevision(path, revision)}`;
    const name = formatPath(path);
    const losesExpiry = before !== null && !wasLeased && isExpiry(version.lease);
    const lease = past?.expiry ?? (losesExpiry ? 0 : version.lease);
    if (past?.hasPassed && version.bytes === null)
      return notify(`${name} would have expired by now, so it cannot be restored.`, 'bad');
    if (isSameBody(before, version.bytes) && (before === null || lease === version.lease))
      return notify(`${name} already has ${state}.`);
    const isLatest = version.revision === (kind === 'deleted' ? 0 : revision);
    const action = isUndo
      ? 'Redo'
      : before === null
        ? 'Delete'
        : kind === 'deleted'
          ? 'Restore'
          : 'Revert';
    const run = async () => {
      if (!(await confirmDespite(action, path, await checkValues([{ path, body: before }]))))
        return null;
      const nonce = Math.floor(Math.random() * changeNonceLimit);
      const last = Math.max(revision, version.revision);
      const change = beginUndo(
        formatChangeId(last, nonce),
        formatRevisionRange(revision, last),
        !isLatest,
      );
      const write =
        before === null
          ? deleteFile(path, version, change)
          : writeFile(path, before, { ...version, lease }, change);
      if ((await writeOnce(path, before, write)).isRepeat) return `${name} already has ${state}.`;
      if (before === null) return `Deleted ${name}.`;
      return kind === 'deleted' ? `Restored ${name}.` : `Reverted ${name} to ${state}.`;
    };
    const losesLease = wasLeased && lease === 0;
    const overrulesProgram = past?.isByOperator === false;
    if (
      isLatest &&
      before !== null &&
      !losesLease &&
      !losesExpiry &&
      !overrulesProgram &&
      !isUndo
    ) {
      const notice = await run();
      return notice === null ? undefined : notify(notice);
    }
    await confirmAction({
      title: `Return ${name} to ${state}?`,
      body: (
        <>
          {isUndo && <p class="message">{redoWarning}</p>}
          {!isLatest && (
            <p class="message">
              The file has changed since then. This also undoes the later changes.
            </p>
          )}
          {before === null && (
            <p>
              The file {past === null ? 'did not exist before' : 'would have expired by now'}, so
              this deletes it.
            </p>
          )}
          {overrulesProgram && before !== null && (
            <p class="message">
              A program made this change, perhaps to end a session. The file returns with its
              expiry.
            </p>
          )}
          {losesExpiry && (
            <p class="message">The file had no TTL then, so it will no longer expire.</p>
          )}
          {losesLease && (
            <p class="message">
              The file had a lease. It will now have none, so it will never expire. Do not restore a
              lock or a service instance.
            </p>
          )}
          <ChangedSettings path={path} read={() => ({ before: version.bytes, after: before })} />
          <Diff path={path} before={version.bytes} after={before} />
        </>
      ),
      action,
      isDestructive: true,
      isWide: true,
      run,
    });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    notify(describeFailure(error), 'bad');
  }
}
