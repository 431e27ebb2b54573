// The port of the web view. Start at `WebListener`, which routes each request to the page, a static
// file, a file of the tree, the console's API or a WebSocket of the live view. Every route that shows
// data checks the caller's permissions.
export type { WebListenerDeps } from './web-listener.ts';
export { WebListener } from './web-listener.ts';
