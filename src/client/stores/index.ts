// The entry point `doozer/stores`: stores for the session and rate-limit middleware of Express and Fastify. They use only
// the public calls of a client. A file's name is a hash of its key, and a destroyed session never returns.
export {
  type RateLimitStoreOptions,
  rateLimitStore,
  type SharedRateLimitStore,
} from './rate-limit.ts';
export { type SharedSessionStore, sessionStore } from './session.ts';
