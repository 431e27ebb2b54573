import { EventEmitter } from 'node:events';
import { ClusterError, getErrorCode, limits } from '../../base/index.ts';
import { type Batcher, type Compare, type Namespace, put, when } from '../index.ts';
import { createBatcher, openDirectory, report, toPath } from './directory.ts';
import {
  fingerprint,
  formatBody,
  getGeneration,
  metadataKey,
  parseBody,
  type Session,
  whenLive,
} from './session-body.ts';

/** A request, session or error. Each middleware declares its own types for them. */
// oxlint-disable-next-line typescript/no-explicit-any -- The package cannot import those types.
type MiddlewareValue = any;
type StoreCallback = (error: MiddlewareValue, result?: MiddlewareValue) => void;

/** The `store` of express-session and @fastify/session, which call its methods. */
export type SharedSessionStore = EventEmitter & {
  get(id: string, callback: StoreCallback): void;
  set(id: string, session: object, callback?: StoreCallback): void;
  touch(id: string, session: object, callback?: StoreCallback): void;
  destroy(id: string, callback?: StoreCallback): void;
  compareAndSet(id: string, generation: string, session: object, callback: StoreCallback): void;
  regenerate(request: object, callback: StoreCallback): void;
  load(id: string, callback: StoreCallback): void;
  createSession(request: object, data: object): MiddlewareValue;
};

/**
 * Returns a store for express-session and @fastify/session, with a file in `directory` for each session. A session lasts
 * as long as its cookie, up to 366 days, or else for a day after its last use.
 *
 * @example
 * app.use(session({ secret, resave: false, saveUninitialized: false, store: sessionStore(client, '/sessions') }));
 *
 * @throws ERR_BAD_PATH
 */
export function sessionStore(client: Namespace, directory: string): SharedSessionStore {
  return new ClusterSessionStore(openDirectory(client, directory));
}

/** What a request knows about the file of its session. It travels with the session, so that a save needs no second read. */
type Origin = {
  readonly id: string;
  readonly path: string;
  revision: number;
  endMs: number;
  /** `null` while a write is in flight, or after it has failed. */
  fingerprint: string | null;
  /** The cookie's expiry as it was loaded. */
  readonly loadedExpiresMs?: number;
};

/** @fastify/session copies only enumerable properties into the session that it saves. This one has no JSON form. */
const originKey = '__doozer';
class Hidden {
  readonly #origin: Origin;
  constructor(origin: Origin) {
    this.#origin = origin;
  }
  toJSON(): void {}
  static find(session: object, id: string): Origin | null {
    const hidden: unknown = Reflect.get(session, originKey);
    return hidden instanceof Hidden && hidden.#origin.id === id ? hidden.#origin : null;
  }
}

const attach = (session: object, value: unknown, enumerable = false): boolean =>
  Reflect.defineProperty(session, originKey, {
    value,
    enumerable,
    configurable: true,
    writable: true,
  });

/** Returns how long the session must last from now. */
function getLifeMs({ cookie }: Session, origin: Origin | null): number {
  if (!cookie?.expires) return limits.storeSessionIdleMs;
  const expiresMs = new Date(cookie.expires).getTime();
  // A WebSocket may save long after it has loaded the session, which other requests have extended since.
  const isAsLoaded = expiresMs === origin?.loadedExpiresMs;
  return Math.min((isAsLoaded && cookie.originalMaxAge) || expiresMs - Date.now(), limits.ttlMsMax);
}

/** Each save after the first adds this time, so that the requests within it need no write. */
const getMarginMs = (lifeMs: number): number =>
  Math.min(Math.max(lifeMs / 20, limits.ttlMsMin), limits.storeSessionMarginMsMax);

const toTtlMs = (ms: number): number => Math.min(Math.ceil(ms / 1000) * 1000, limits.ttlMsMax);

/** Returns true if the file lasts as long as the cookie, and not much longer. */
function isInStep({ endMs }: Origin, lifeMs: number): boolean {
  const [leftMs, marginMs] = [endMs - Date.now(), getMarginMs(lifeMs)];
  return leftMs >= Math.min(lifeMs, limits.ttlMsMax - marginMs) && leftMs <= lifeMs + 3 * marginMs;
}

/** @fastify/session responds to this code by clearing the cookie. */
const goneError = (): Error =>
  Object.assign(new Error('The session was destroyed or replaced; save it under a new id'), {
    code: 'ENOENT',
  });

const oversizedError = (body: string, cause: unknown): Error =>
  new ClusterError(
    'ERR_TOO_LARGE',
    `Cannot save the session: it has ${Buffer.byteLength(body)} bytes, and the limit is about ${limits.valueBytesMax}; store large data elsewhere`,
    { cause },
  );

type ExpressSession = { cookie: object };
type ExpressRequest = { sessionID?: string; session?: ExpressSession };
type ExpressClasses = {
  readonly Session: new (request: object, data: object) => ExpressSession;
  readonly cookiePrototype: object;
};

class ClusterSessionStore extends EventEmitter implements SharedSessionStore {
  /** express-session assigns this. It gives the request a new id and an empty session. */
  declare generate: (request: ExpressRequest) => void;
  readonly #files: Namespace;
  readonly #batcher: Batcher;
  #classes: ExpressClasses | undefined;

  constructor(files: Namespace) {
    super();
    this.#files = files;
    this.#batcher = createBatcher(files);
  }

  get(id: string, callback: StoreCallback): void {
    report(this.#get(id), callback);
  }

  set(id: string, session: Session, callback?: StoreCallback): void {
    report(this.#set(id, session), callback);
  }

  touch(id: string, session: Session, callback?: StoreCallback): void {
    report(this.#touch(id, session), callback);
  }

  destroy(id: string, callback?: StoreCallback): void {
    report(this.#destroy(toPath(id)), callback);
  }

  compareAndSet(id: string, generation: string, session: Session, callback: StoreCallback): void {
    report(this.#compareAndSet(id, generation, session), callback);
  }

  regenerate(request: ExpressRequest, callback: StoreCallback): void {
    this.destroy(request.sessionID as string, (error) => {
      this.generate(request);
      callback(error);
    });
  }

  load(id: string, callback: StoreCallback): void {
    const request = { sessionID: id, sessionStore: this, headers: {} };
    report(
      this.#read(id).then((data) => (data ? this.createSession(request, data) : undefined)),
      callback,
    );
  }

  createSession(request: ExpressRequest, data: Session): ExpressSession {
    this.#classes ??= this.#findClasses(request);
    const { expires, originalMaxAge = null } = data.cookie ?? {};
    const cookie = Object.create(this.#classes.cookiePrototype);
    // Setting the expiry changes `originalMaxAge`, so that comes last.
    Object.assign(cookie, data.cookie, {
      expires: expires ? new Date(expires) : (expires ?? null),
    });
    cookie.originalMaxAge = originalMaxAge;
    request.session = new this.#classes.Session(request, { ...data, cookie });
    attach(request.session, Reflect.get(data, originKey));
    return request.session;
  }

  /** The store does not depend on express-session, so it takes the classes from a session that is never saved. */
  #findClasses(request: ExpressRequest): ExpressClasses {
    const probe: Required<ExpressRequest> = Object.create(request);
    this.generate(probe);
    const Session = probe.session.constructor as ExpressClasses['Session'];
    return { Session, cookiePrototype: Object.getPrototypeOf(probe.session.cookie) };
  }

  async #get(id: string): Promise<Session | null> {
    const session = await this.#read(id);
    // Without `rolling`, @fastify/session reports no other use of an unchanged session.
    if (session?.[metadataKey] && !session.cookie?.expires) await this.#touch(id, session);
    return session;
  }

  async #read(id: string): Promise<Session | null> {
    const [path, nowMs] = [toPath(id), Date.now()];
    const file = await this.#files.get(path);
    const session = file && parseBody(id, file.text());
    if (file === null || session === null) return null;
    const { leftMs = 0, revision } = file;
    const { cookie } = session;
    // The stored time is that of the last write, which may be many requests ago.
    if (cookie?.expires && cookie.originalMaxAge)
      cookie.expires = new Date(Date.now() + Math.min(leftMs, cookie.originalMaxAge)).toISOString();
    const origin = {
      id,
      path,
      revision,
      endMs: nowMs + leftMs,
      fingerprint: fingerprint(session),
      loadedExpiresMs: new Date(cookie?.expires ?? 0).getTime(),
    };
    attach(session, new Hidden(origin), metadataKey in session);
    return session;
  }

  async #set(id: string, session: Session): Promise<void> {
    const origin = Hidden.find(session, id);
    // A request that overlaps a logout has done nothing wrong, so its save is dropped without an error.
    if (origin !== null)
      await this.#save(id, session, origin, (path) =>
        whenLive(path, id, getGeneration(id, session)),
      );
    else if (!(await this.#save(id, session, null, (path) => [when.value(path, '!=', '')])))
      throw goneError();
  }

  async #compareAndSet(id: string, generation: string, session: Session): Promise<void> {
    const origin = Hidden.find(session, id);
    if (!(await this.#save(id, session, origin, (path) => whenLive(path, id, generation))))
      throw goneError();
  }

  /** Stores only the cookie, and never over a concurrent change. */
  async #touch(id: string, given: Session): Promise<void> {
    const stored = Hidden.find(given, id) === null ? await this.#read(id) : given;
    if (stored === null) return;
    const origin = Hidden.find(stored, id) as Origin;
    const session = given.cookie ? Object.assign(stored, { cookie: given.cookie }) : stored;
    await this.#save(id, session, origin, (path) => [when.changed(path, '=', origin.revision)]);
  }

  /** Returns false if a change was refused by the compares. */
  async #save(
    id: string,
    session: Session,
    origin: Origin | null,
    listCompares: (path: string) => Compare[],
  ): Promise<boolean> {
    const [path, lifeMs] = [origin?.path ?? toPath(id), getLifeMs(session, origin)];
    if (lifeMs <= 0) return this.#destroy(path).then(() => true);
    const current = fingerprint(session);
    const isUnchanged = origin?.fingerprint === current;
    if (isUnchanged && isInStep(origin, lifeMs)) return true;
    // An extension must not write old data over another request's change, which has extended the session anyway.
    const compares = isUnchanged ? [when.changed(path, '=', origin.revision)] : listCompares(path);
    const ttlMs = toTtlMs(origin === null ? lifeMs : lifeMs + getMarginMs(lifeMs));
    const body = formatBody(id, session);
    const ifTrue = [put(path, body, { ttlMs })] as const;
    const endMs = Date.now() + ttlMs;
    if (origin !== null && !isUnchanged) origin.fingerprint = null;
    const results = await this.#batcher.write({ compares, ifTrue }).catch((error: unknown) => {
      throw getErrorCode(error) === 'ERR_TOO_LARGE' ? oversizedError(body, error) : error;
    });
    if (results === null) return isUnchanged;
    const written = { id, path, revision: results[0].revision, endMs, fingerprint: current };
    if (origin === null) attach(session, new Hidden(written));
    else Object.assign(origin, written);
    return true;
  }

  /** Leaves an empty file for the session's remaining time, which neither a save nor `doozer backup put` replaces. */
  async #destroy(path: string): Promise<void> {
    const { leftMs = 0 } = (await this.#files.get(path)) ?? {};
    const ttlMs = toTtlMs(Math.max(leftMs, limits.storeSessionDestroyedMsMin));
    await this.#files.set(path, '', { ttlMs }).catch((error: unknown) => {
      if (!['ERR_QUOTA_EXCEEDED', 'ERR_DISK_FULL'].includes(getErrorCode(error) ?? '')) throw error;
      return this.#files.delete(path);
    });
  }
}
