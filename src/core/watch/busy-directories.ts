// Finds the directories whose files steadily come and go, such as the pending orders of a shop.
import { limits } from '../../base/index.ts';
import { type Path, toDirectoryGap } from '../paths/index.ts';
import type { StoredEvent } from '../tree/index.ts';

export type DirectoryActivity = {
  readonly gapPath: Path;
  /** How often a new name has followed a deletion. Loading a directory and emptying it is no refill. */
  refillCount: number;
  wasLastDeletion: boolean;
  /** The size of the events of its short-lived files, which fades with time. */
  weight: number;
  seconds: number;
};

export class BusyDirectories {
  /** Two generations, so that forgetting the idle directories needs no search. */
  #recent = new Map<Path, DirectoryActivity>();
  #older = new Map<Path, DirectoryActivity>();

  /** Returns `null` if no file has left the directory. */
  addCreation({ path, wallSeconds }: StoredEvent, isNewName: boolean): DirectoryActivity | null {
    const activity = this.#recent.size === 0 ? null : this.#find(toDirectoryGap(path), wallSeconds);
    if (isNewName && activity?.wasLastDeletion) {
      activity.refillCount++;
      activity.wasLastDeletion = false;
    }
    return activity;
  }

  /** Takes the deletion of a short-lived file. */
  addDeletion({ path, wallSeconds: seconds }: StoredEvent, bytes: number): DirectoryActivity {
    const gapPath = toDirectoryGap(path);
    const activity =
      this.#find(gapPath, seconds) ??
      this.#remember({ gapPath, refillCount: 0, wasLastDeletion: true, weight: 0, seconds });
    activity.wasLastDeletion = true;
    // Its creation was as large.
    activity.weight += 2 * bytes;
    return activity;
  }

  #find(gapPath: Path, seconds: number): DirectoryActivity | null {
    const recent = this.#recent.get(gapPath);
    const activity = recent ?? this.#older.get(gapPath);
    if (activity === undefined) return null;
    const elapsedSeconds = Math.max(0, seconds - activity.seconds);
    activity.weight *= Math.max(0, 1 - elapsedSeconds / limits.historyBusySeconds);
    activity.seconds = seconds;
    return recent ?? this.#remember(activity);
  }

  #remember(activity: DirectoryActivity): DirectoryActivity {
    if (this.#recent.size >= limits.historyBusyDirectoriesMax)
      [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(activity.gapPath, activity);
    return activity;
  }
}
