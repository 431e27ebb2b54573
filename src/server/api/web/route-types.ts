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
  readonly isLeased: boolean;
};

export type FilePage = {
  readonly revision: number;
  readonly files: readonly EncodedFile[];
  readonly next: string | null;
};

/** The deletions that one client made below a directory without a pause. */
export type BulkDeletion = {
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly restorableCount: number;
  readonly leasedCount: number;
  readonly recreatedCount: number;
  /** Up to `limits.webRows` of the restorable files. */
  readonly samplePaths: readonly string[];
  readonly mayPredateHistory: boolean;
};
