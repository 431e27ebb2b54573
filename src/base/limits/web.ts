// Limits of the web view.
import { kib, mib } from './units.ts';

export const webLimits = {
  /** Web view streams and legacy dashboard streams, combined. Further ones get 503. */
  webViewsMax: 256,
  /** Legacy dashboard streams, each of which receives everything. Further ones get 503. */
  webLegacyViewsMax: 32,
  /**
   * In the web view: open lists (directories and filters) per page, filters per page, and lists
   * across all pages. Further ones get an error message.
   */
  webListsMax: 64,
  webFiltersMax: 4,
  webListsTotalMax: 1024,
  /** The rows that a list sends per batch, and the number of batches that a page may request. */
  webRows: 200,
  webRowPagesMax: 10,
  /**
   * Changed names in one list, or changed files for filters, since the last update. With more, the
   * lists are reloaded.
   */
  webChangedMax: 4096,
  /** Bytes of a file that the web view shows. It reports the rest as truncated. */
  webBodyBytesMax: 64 * kib,
  /**
   * The minimum interval between updates. Computing them may use at most 1/`webTickShare` of a
   * processor.
   */
  webTickMs: 50,
  webTickShare: 5,
  /** The longest pause after an update. An update only seems that slow if the process was stalled. */
  webPauseMsMax: 5000,
  /** Files that a filter examines before yielding. */
  webScanFiles: 4000,
  /** The characters of a value that a listing shows, and that a search may have. A longer search gets 400. */
  webExcerptLength: 160,
  webSearchLengthMax: 200,
  /** A request for previews, a search, an export or an undo ends after this many bytes of values. The page sends another. */
  webPageValueBytes: 512 * kib,
  /** The writes that a history shows at once. Loading more drops those at the other end. */
  webHistoryRowsMax: 500,
  /** The files of a change that the page undoes. For a larger one, it names the command. */
  webUndoFilesMax: 20_000,
  /**
   * The Services, Locks and Cluster pages: rows per page of a table, and the characters of one
   * text, the tags and the attached files that a row shows.
   */
  webReportRows: 100,
  webReportTextMax: 200,
  webReportItems: 12,
  webReportPaths: 3,
  /** The shortest interval in which a page reads its report again. */
  webReportMs: 400,
  /** The intervals in which a page reads the status: on the Cluster page, and on the others. */
  webStatusMs: 1000,
  webStatusIdleMs: 10_000,
  /** The pause between two queries of another member's health, while any page is open. */
  webSurveyMs: 2000,
  /** The directories in which a page looks for locks. With more, it reads their parents. */
  webLockDirectoriesMax: 32,
  /** The values that a page holds for an undo. For a larger one, it names the command. */
  webUndoBytesMax: 128 * mib,
  /** The past changes in one page of a history, and the revisions that are searched in one step. */
  webPastEvents: 25,
  /** A history offers to undo a change without an id if it overwrote or deleted this many files. Fewer look routine. */
  webUnnamedChangeFilesMin: 10,
  /** The groups of like programs that a file's page lists. It counts the rest. */
  webProgramGroups: 10,
  /** Files that are counted for the confirmation of a recursive deletion. It then says "more than". */
  webCountedFilesMax: 100_000,
  /**
   * Unsent bytes to one web view page. At the limit, updates pause, and the page gets the current
   * state once it resumes reading. If it does not read for `webUnreadMs`, its stream is closed.
   */
  webUnsentBytesMax: mib,
  webUnreadMs: 30_000,
  /** Files sent to one legacy dashboard before yielding. */
  webLegacyBatchFiles: 256,
  /** Requests per second from one web view page. Exceeding the limit closes the page's stream. */
  webRequestsMax: 200,
  /** The cluster events, and the seconds of chart data, that a node retains. */
  webTimelineMax: 100,
  webSamplesMax: 120,
  /**
   * The lifetime and the number of single-use tickets for opening a page's stream. At the limit,
   * the oldest is revoked.
   */
  webTicketMs: 10_000,
  webTicketsMax: 1024,
} as const;
