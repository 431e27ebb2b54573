// The entry point `doozer/stores`: stores for the session and rate-limit middleware of Express and Fastify. They use only
// the public calls of a client. A file's name is a hash of its key, and a destroyed session never returns.
export { type RateLimitStore, type RateLimitStoreOptions, rateLimitStore } from './rate-limit.ts';
export { type SessionStore, sessionStore } from './session.ts';
