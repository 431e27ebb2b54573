// The JSON that a node sends to the page in `src/web`. This entry point has only types, so that the
// page is checked without the rest of the node.
export type {
  EtcdFacts,
  FileCard,
  ListChanges,
  Listing,
  ListRow,
  LiveStatus,
  RemainingRows,
  Sample,
  TimelineEntry,
  WebMessage,
  WelcomeMessage,
} from '../messages.ts';
export type {
  EncodedFile,
  FilePage,
  FilePreview,
  PreviewPage,
  SearchPage,
} from '../route-types.ts';
export type { SessionFacts } from '../session-facts.ts';
