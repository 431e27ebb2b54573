// One bounded step of deleting the files below a directory. The sender repeats the command with the
// cursor from each reply, so the tree keeps no state between steps.
import { limits } from '../../../base/index.ts';
import {
  comparePaths,
  controlDirectory,
  endOfSubtree,
  isBelow,
  isInEtcd,
  type Path,
  rootPath,
} from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import { checkNotImporting } from '../etcd/native-writes.ts';
import type { TreeState } from '../state.ts';
import type { FileMap } from '../storage/file-map.ts';
import { bodyLength } from '../storage/stored.ts';
import type { Command, File, Reply } from '../types.ts';
import { badMutation, type Refusal } from './guards.ts';

type DeleteTree = Extract<Command, { kind: 'deleteTree' }>;

/** A step examines this many files for the cost of deleting one. */
const examinedPerDeletion = 8;

const isInControl = (path: Path): boolean =>
  path === controlDirectory || isBelow(path, controlDirectory);

/** Applies one step, or returns a refusal and leaves the draft unchanged. */
export function deleteTreeStep(
  draft: Draft,
  state: TreeState,
  command: DeleteTree,
): Reply | Refusal {
  if (isInControl(command.path)) {
    return badMutation(`"${command.path}" is managed by the cluster and cannot be deleted`);
  }
  // A subtree that one transaction could delete is deleted atomically, however large its values.
  const filesMin = command.from === null ? state.limits.transactionOperationsMax : 0;
  const { paths, found, kept, firstKept, next } = selectFiles(draft.files, command, filesMin);
  const importing = checkNotImporting(state);
  if (importing !== null && paths.some(isInEtcd)) return importing;
  draft.deleteAll(paths, found);
  return { kind: 'deleted', revision: draft.revision, count: paths.length, kept, firstKept, next };
}

/** The limit on bytes applies once `filesMin` files have been examined. */
function selectFiles(files: FileMap, command: DeleteTree, filesMin: number) {
  const { path, from, upTo, limit, isCheck } = command;
  const paths: Path[] = [];
  const found: File[] = [];
  let work = Math.min(Math.max(limit, 1), limits.deleteTreeStepFilesMax) * examinedPerDeletion;
  let examined = 0;
  let bytes = 0;
  let kept = 0;
  let firstKept: Path | null = null;
  let start = from !== null && comparePaths(from, path) > 0 ? from : path;
  scan: for (;;) {
    for (const [at, file] of files.entries(start)) {
      if (at === path) continue;
      if (!isBelow(at, path)) break;
      if (path === rootPath && isInControl(at)) {
        start = endOfSubtree(controlDirectory);
        continue scan;
      }
      if (work <= 0 || (bytes >= limits.deleteTreeStepBytes && examined >= filesMin)) {
        return { paths, found, kept, firstKept, next: at };
      }
      const isNewer = upTo !== null && file.changed > upTo;
      if (isNewer) {
        kept++;
        firstKept ??= at;
      }
      examined++;
      bytes += at.length;
      if (isNewer || isCheck) {
        work--;
      } else {
        paths.push(at);
        found.push(file);
        work -= examinedPerDeletion;
        // The body of a file from a snapshot is hashed when the file is deleted.
        bytes += bodyLength(file);
      }
    }
    return { paths, found, kept, firstKept, next: null };
  }
}
