// The JSON responses of the routes from which a page reads many values.
import type { Excerpt } from '../../../core/secrets/index.ts';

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
