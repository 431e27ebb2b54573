// Connects a node to its peers as a client. Unlike `connect`, it chooses the scheme and the headers for
// each address. It is not part of the public API.
export { connectByRoutes } from './connect.ts';
