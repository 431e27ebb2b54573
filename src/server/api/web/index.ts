export type { LiveViewParts, WebStream } from './live-view.ts';
export { LiveView } from './live-view.ts';
export type { Row, WebMessage, WebRequest } from './messages.ts';
export { OldStream, oldGlob } from './old-stream.ts';
export { uiDirectory } from './ui-directory.ts';
export type { WebSink } from './viewer.ts';
