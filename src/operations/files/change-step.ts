import type { ListedFile } from './listing.ts';

/** The change to one file: a write, a deletion, or both for a move. */
export type FileChangeStep = {
  /** `revision` is that of the file to replace, or 0 if there must be none. */
  readonly write?: ListedFile & {
    readonly body: Uint8Array;
    readonly lease?: number;
    /** If true, it is also a conflict if the file has been deleted. */
    readonly mustExist?: boolean;
  };
  readonly remove?: ListedFile;
  /** With `onConflict`, this step is skipped too if the earlier step for that path was skipped. */
  readonly dependsOn?: string | undefined;
};
