// The JSON responses of the routes from which a page reads many values.

export type Excerpt =
  | { readonly text: string }
  | { readonly description: string }
  | { readonly before: string; readonly match: string; readonly after: string };

export type FilePreview = {
  readonly path: string;
  readonly revision: number;
  readonly etcdRevision: number | null;
  readonly bytes: number;
  readonly excerpt: Excerpt;
};

/** Covers the first `answeredCount` of the requested paths, and omits those without a readable file. */
export type PreviewPage = {
  readonly previews: readonly FilePreview[];
  readonly answeredCount: number;
};

/** In each kind of page, `next` is the `after` of the following request, or `null` at the end. */
export type SearchPage = {
  readonly matches: readonly FilePreview[];
  readonly searchedCount: number;
  readonly searchedBytes: number;
  readonly unreadableCount: number;
  readonly next: string | null;
};

export type EncodedFile = {
  readonly path: string;
  readonly bodyBase64: string;
  readonly revision: number;
  /** Also true for a file with a TTL. */
  readonly isLeased: boolean;
  /** The `lease` of a file with a TTL, with which a write keeps its expiry. */
  readonly expiry?: number;
};

export type FilePage = {
  readonly revision: number;
  readonly files: readonly EncodedFile[];
  readonly next: string | null;
};

/** What a change was, and whether it is still in force. */
export type ChangeNote = {
  /** The value for `doozer undo --change`. */
  readonly name: string;
  /** Its last write in the requested range. */
  readonly lastRevision: number;
  /** Text such as `rm -r` or `undid change 41:0a1b2c3d`. Empty if nothing is recorded. */
  readonly description: string;
  readonly message: string;
  readonly isUndo: boolean;
  readonly undone: 'none' | 'some' | 'all';
};

/** A change with several files. */
export type BulkChange = ChangeNote & {
  readonly isDeletion: boolean;
  readonly isGuess: boolean;
};

export type ChangesPage = {
  readonly changes: readonly BulkChange[];
  /** For the changes with one file. */
  readonly notes: readonly ChangeNote[];
  /** The writes that belong to an undo. */
  readonly undoRevisions: readonly number[];
};

/**
 * The write whose replaced version returns, and the file's current revision or 0. If this discards the
 * value of a moved file, the position of the step that restores its source follows.
 */
export type UndoStep = readonly [number, number, number?];

/** `revision` is the write that replaced `past`. An excerpt is `null` where the file does not exist. */
export type UndoRow = {
  readonly path: string;
  readonly revision: number;
  readonly current: Excerpt | null;
  readonly past: Excerpt | null;
};

export type UndoPlanSummary = {
  /** In order. */
  readonly steps: readonly UndoStep[];
  /** See `UndoPlan.rewrites`. */
  readonly rewrites: readonly UndoStep[];
  /** The first `limits.webRows` steps, and as many skipped files. */
  readonly samples: readonly (UndoRow & { readonly action: 'restore' | 'revert' | 'delete' })[];
  readonly skips: readonly (UndoRow & { readonly reason: string; readonly text: string })[];
  readonly deletionCount: number;
  readonly skippedCounts: Readonly<Record<'leased' | 'changedLater' | 'supervisor', number>>;
  readonly counterPaths: readonly string[];
  readonly warnings: readonly string[];
  /** If true, there are no steps. See `limits.webUndoFilesMax`. */
  readonly isTooLarge: boolean;
};

export type UndoSummary = UndoPlanSummary & {
  /** The directory that the plan covers. For a move, it is the root instead of the requested one. */
  readonly directory: string;
  /** The value for `doozer undo --change`. */
  readonly name: string;
  readonly isGuess: boolean;
  /** True if the change is itself an undo. */
  readonly isUndo: boolean;
  /** With the two revisions, this selects the change's writes. */
  readonly sender: string;
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly by: { readonly name: string; readonly address: string; readonly time: number } | null;
  /** The id for the undo's own writes. */
  readonly undoId: string;
  readonly hasFilesElsewhere: boolean;
  readonly mayPredateHistory: boolean;
};

/** What some writes replaced. `bodyBase64` is `null` if a write created its file. */
export type ReplacedPage = {
  readonly files: readonly {
    readonly path: string;
    readonly revision: number;
    readonly bodyBase64: string | null;
  }[];
  readonly next: number | null;
};

type ProgramState = {
  /** Such as "shop on 10.0.0.1, 10.0.0.2". */
  readonly label: string;
  readonly revision: number;
  readonly verdict: 'accepts' | 'rejects' | 'silent';
};

/** Programs with the same name and response, which follow `path`: the file, or a directory above it. */
export type ProgramGroup = ProgramState & {
  readonly count: number;
  readonly path: string;
  readonly problems: readonly string[];
};

/** The responses of the programs that follow a file. No text has control characters. */
export type ProgramReport = {
  readonly programs: readonly (ProgramState & { readonly id: string })[];
  /** The first `limits.webProgramGroups`. */
  readonly groups: readonly ProgramGroup[];
  /** Why an offer must not be saved, with the details in `findings`. */
  readonly objection: string | null;
  readonly findings: readonly string[];
  /** A line for each setting that no program is known to read. */
  readonly unread: readonly string[];
  /** A line for each node whose programs are unknown. */
  readonly unchecked: readonly string[];
};
