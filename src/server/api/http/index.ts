// The HTTP API under `/v1`: files, watches, transactions and unique keys (docs/guides/http.md),
// and the service catalog (docs/reference/catalog.md).
// Start at `HttpApi`. Every request runs through a native-protocol session, so both protocols share
// permission checks and limits. A request is authorised before its parameters and body are parsed,
// and only status 504 means that a write may have been applied.
// `RequestPipeline` and `SocketMemory` put the HTTP/1 requests of every port on the memory account.
export { discardBody, readBody, receiveBody } from './body.ts';
export { type BrowserRules, checkOrigin, getHostRefusal, type HostRules } from './browsers.ts';
export { type ConnectionRejection, HttpApi, isApiPath, sendProblem } from './http-api.ts';
export { MeteredResponse, RequestPipeline } from './pipeline.ts';
export { Problem } from './problem.ts';
export {
  getRequestMemory,
  getSocketMemory,
  reserve,
  type SocketMemory,
  type SocketMemoryDeps,
  SocketState,
} from './socket-memory.ts';
export { parseTarget } from './target.ts';
export { runInTurn, waitForTurn } from './turns.ts';
