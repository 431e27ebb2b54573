// Connections of doozer's own programs, which are not part of the public API. `connectByRoutes`
// connects a node to its peers as a client, and chooses the scheme and the headers for each address.
// `connectFor` states the connection's purpose. `getCable` lets a test cut a client off.
export { getCable } from '../cable.ts';
export { connectFor } from '../connect.ts';
export { connectByRoutes } from './connect.ts';
