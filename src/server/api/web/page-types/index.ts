// The JSON that a node sends to the page in `src/web`. This entry point has only types, so that the
// page is checked without the rest of the node.
export type {
  ClusterFacts,
  EtcdFacts,
  FileCard,
  HistoryEntry,
  HistoryPage,
  ListChanges,
  Listing,
  ListRow,
  LiveStatus,
  MemberFacts,
  RemainingRows,
  Sample,
  TimelineEntry,
  WebMessage,
  WelcomeMessage,
} from '../messages.ts';
export type {
  InstanceRow,
  LeaseRow,
  LockEntry,
  LockKind,
  LockRow,
  Report,
  ReportName,
  ReportQuery,
  RouteRow,
  RowPage,
  ServiceRow,
  UsageRow,
} from '../reports/types.ts';
export type {
  BulkChange,
  EncodedFile,
  Excerpt,
  FilePage,
  FilePreview,
  PreviewPage,
  ProgramGroup,
  ProgramReport,
  ReplacedPage,
  SearchPage,
  UndoRow,
  UndoSummary,
} from '../route-types.ts';
export type { SessionFacts } from '../session-facts.ts';
