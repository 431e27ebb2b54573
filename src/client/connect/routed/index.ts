// Connections of doozer's own programs, which are not part of the public API. `connectByRoutes`
// connects a node to its peers as a client, and chooses the scheme and the headers for each address.
// `connectFor` states the connection's purpose. `getCable` lets a test cut a client off, and
// `registerTestClock` lets it move the time of the clients' jobs.
export type { Rest, TestClock, TimedJob } from '../../index.ts';
export { getCable } from '../cable.ts';
export { calendar } from '../calendar.ts';
export { connectFor } from '../connect.ts';
export { registerTestClock } from '../test-clocks.ts';
export { setImmediate, setTimeout } from '../timers.ts';
export { connectByRoutes } from './connect.ts';
