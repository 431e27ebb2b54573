import {
  createKeyGetter,
  fileLeaseWindow,
  keyForms,
  type LeaseId,
  leaseId,
  limits,
  noLease,
  noSession,
  sameBytes,
  truncateForMessage,
} from '../../../base/index.ts';
import { parsePath, valueBytesMaxAt } from '../../../core/paths/index.ts';
import {
  checkServiceName,
  parseInstance,
  parseServicePath,
  parseWeight,
  servicesDirectory,
} from '../../../core/services/index.ts';
import type { NativeOperation } from '../../../protocol/native/index.ts';
import { readBody } from './body.ts';
import type { Exchange } from './exchange.ts';
import { Preconditions } from './preconditions.ts';
import { Problem } from './problem.ts';
import { preconditionFailed } from './read.ts';
import { mediaTypes, StreamedResponse, send } from './response.ts';
import type { HttpSession } from './session.ts';
import { toTtlField } from './ttl.ts';

/**
 * The request fields for a write that is not part of a session. Such a write is not deduplicated if
 * it is repeated.
 */
export const withoutSession = { session: noSession, seq: 0, ackedBelow: 0 } as const;
const anyRevision = -1;
/** The maximum number of attempts when the file changes between the read and the write. */
const attemptsMax = 16;

type PutResult = { readonly revision: number; readonly isNew: boolean };

export async function put(exchange: Exchange, path: string): Promise<void> {
  const { parameters, request, response, session } = exchange;
  const { leaseLengthMsMax, leaseLengthMsMin } = limits;
  const lengthMs = parameters.duration('length', leaseLengthMsMin, leaseLengthMsMax);
  const ttl = toTtlField(parameters.text('ttl'));
  if (lengthMs !== null && ttl.ttlMs !== undefined)
    throw new Problem('ERR_BAD_ARGUMENT', 'Pass only one of "ttl", "length"');
  const conditions = new Preconditions(request.headers);
  const body = await readBody(request, response, valueBytesMaxAt(path));
  if (lengthMs !== null || ttl.ttlMs !== undefined) checkInstance(path, body);
  let result: PutResult;
  try {
    result = await (lengthMs === null
      ? store(session, path, body, conditions, { lease: noLease, ...ttl })
      : storeWithLease(session, path, body, conditions, lengthMs));
  } catch (error) {
    const isDirectory = error instanceof Problem && error.code === 'ERR_IS_DIRECTORY';
    throw (isDirectory && (await explainHeldLock(session, path, conditions))) || error;
  }
  const { revision, isNew } = result;
  const text = `{"path":"${path}","revision":${revision}}\n`;
  send(response, isNew ? 201 : 200, mediaTypes.json, text, { etag: `"${revision}"` });
}

/**
 * The library and `doozer lock` hold a lock as a queue, in a directory where an HTTP client puts a
 * file. Returns the failed precondition for such a client, or `null` for any other directory or request.
 */
async function explainHeldLock(
  session: HttpSession,
  path: string,
  conditions: Preconditions,
): Promise<Problem | null> {
  const needsFile = conditions.evaluate(0) !== 'holds';
  if (!needsFile && conditions.guessedCurrentRevision !== 0) return null;
  const { files } = await session.request({
    ...{ kind: 'walk', tag: session.nextTag(), glob: `${path === '/' ? '' : path}/**` },
    ...{ rev: null, least: null, offset: 0, limit: 1, after: null },
  });
  // Without files, the lock has just been released.
  if (!files.every((file) => /\/[0-9]{16}$/.test(file.path))) return null;
  const detail = `Precondition failed: "${path}" is a lock that another client holds`;
  return new Problem('ERR_REV_MISMATCH', detail, { revision: 0 });
}

/** Handles DELETE. It is idempotent: deleting a missing file succeeds. */
export async function remove(exchange: Exchange, path: string): Promise<void> {
  const { request, response, session } = exchange;
  const conditions = new Preconditions(request.headers);
  const operation = { kind: 'delete', path, rev: anyRevision } as const;
  const { revision } = conditions.isEmpty
    ? await session.request({ ...operation, tag: session.nextTag(), ...withoutSession })
    : await writeIf(session, path, conditions, operation);
  send(response, 200, mediaTypes.json, `{"path":"${path}","revision":${revision}}\n`);
}

async function store(
  session: HttpSession,
  path: string,
  body: Uint8Array,
  conditions: Preconditions,
  life: { readonly lease: LeaseId; readonly ttlMs?: number },
): Promise<PutResult> {
  const rev = anyRevision;
  if (!conditions.isEmpty) {
    return writeIf(session, path, conditions, { kind: 'set', path, body, rev, ...life });
  }
  const tag = session.nextTag();
  const { revision } = await session.request({
    kind: 'set',
    tag,
    path,
    body,
    rev,
    ...life,
    ...withoutSession,
  });
  return { revision, isNew: await isNew(session, path, revision) };
}

/**
 * Writes a file with its own lease, which expires `lengthMs` after the latest request. If the file
 * already has this body and such a lease, only the lease is renewed.
 */
async function storeWithLease(
  session: HttpSession,
  path: string,
  body: Uint8Array,
  conditions: Preconditions,
  lengthMs: number,
): Promise<PutResult> {
  const request = { kind: 'get', tag: session.nextTag(), path, rev: null, least: null } as const;
  // The stored body may be large, and must not stay in memory during the writes.
  const found = await session.request(request).then(({ revision, lease, body: stored }) => ({
    revision,
    lease,
    hasSameBody: sameBytes(stored, body),
  }));
  if (conditions.evaluate(found.revision) !== 'holds')
    throw preconditionFailed(path, found.revision);
  const isOwn =
    found.lease !== noLease && (await tryRenewLease(session, path, found.lease, lengthMs));
  if (isOwn && found.hasSameBody) return { revision: found.revision, isNew: false };
  const lease = isOwn ? found.lease : await grantLease(session, lengthMs);
  try {
    return await session.renewDuring(
      store(session, path, body, conditions, { lease }),
      lease,
      lengthMs,
    );
  } catch (error) {
    if (!(error instanceof Problem) || error.effect === 'unknown') throw error;
    // The lease has just expired, which deleted the file.
    if (isOwn && error.code === 'ERR_NO_LEASE') {
      return storeWithLease(session, path, body, conditions, lengthMs);
    }
    if (!isOwn) await revoke(session, lease);
    throw error;
  }
}

/** Revokes an unused lease. If that fails, the lease simply expires. */
async function revoke(session: HttpSession, lease: LeaseId): Promise<void> {
  const request = { kind: 'revoke', tag: session.nextTag(), lease, ...withoutSession } as const;
  await session.request(request).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error;
  });
}

/**
 * Renews the lease if only this file is attached to it and its duration is `lengthMs`. Returns true
 * if the lease now has its full duration left, which is not the case for a lease from an earlier
 * epoch: it expires despite keep-alives.
 */
async function tryRenewLease(
  session: HttpSession,
  path: string,
  lease: LeaseId,
  lengthMs: number,
): Promise<boolean> {
  try {
    const request = { kind: 'lease', tag: session.nextTag(), lease, offset: 0, limit: 2 } as const;
    const { lengthMs: actualLengthMs, paths } = await session.request(request);
    if (actualLengthMs !== lengthMs || paths.length !== 1 || paths[0] !== path) return false;
    const keepAlive = {
      kind: 'keepAlive',
      tag: session.nextTag(),
      leases: [lease],
      renew: true,
    } as const;
    const { leftMs } = await session.request(keepAlive);
    // Allow for a difference of one millisecond between clocks.
    return (leftMs[0] ?? 0) >= lengthMs - 1;
  } catch (error) {
    if (error instanceof Problem && error.code === 'ERR_NO_LEASE') return false;
    throw error;
  }
}

async function grantLease(session: HttpSession, lengthMs: number): Promise<LeaseId> {
  const [tag, window] = [session.nextTag(), fileLeaseWindow];
  return (await session.request({ kind: 'grant', tag, lengthMs, window, ...withoutSession })).lease;
}

/**
 * Returns whether the write at `revision` created the file. This node has already applied it, so
 * the read is local.
 */
async function isNew(session: HttpSession, path: string, revision: number): Promise<boolean> {
  const request = {
    kind: 'stat',
    tag: session.nextTag(),
    path,
    rev: revision,
    least: null,
  } as const;
  const found = await session.request(request).catch((error: unknown) => {
    // With a very short history, the revision may already be compacted.
    if (error instanceof Problem) return null;
    throw error;
  });
  return found?.created === revision;
}

/**
 * Writes atomically if the conditions hold: the transaction checks that the file still has the
 * revision against which they were evaluated.
 *
 * @throws Problem ERR_REV_MISMATCH with the file's current revision.
 */
async function writeIf(
  session: HttpSession,
  path: string,
  conditions: Preconditions,
  operation: NativeOperation,
): Promise<PutResult> {
  let before = conditions.guessedCurrentRevision;
  for (let tries = 0; tries < attemptsMax; tries++) {
    before ??= await getRevision(session, path);
    if (conditions.evaluate(before) !== 'holds') throw preconditionFailed(path, before);
    const { revision, succeeded } = await session.request({
      kind: 'transact',
      tag: session.nextTag(),
      compares: [{ kind: 'changed', path, relation: 'equal', revision: before }],
      ifTrue: [operation],
      ifFalse: [],
      ...withoutSession,
    });
    if (succeeded) return { revision, isNew: before === 0 };
    before = null;
  }
  throw new Problem(
    'ERR_OVERLOADED',
    `"${path}" is being modified concurrently: gave up after ${attemptsMax} attempts`,
  );
}

async function getRevision(session: HttpSession, path: string): Promise<number> {
  const request = { kind: 'stat', tag: session.nextTag(), path, rev: null, least: null } as const;
  return (await session.request(request)).revision;
}

/**
 * Validates a leased file under /service as a service instance. Discovery would silently ignore an
 * invalid instance, so it is rejected here with the reason.
 *
 * @throws Problem ERR_BAD_ARGUMENT
 */
function checkInstance(path: string, body: Uint8Array): void {
  const file = parsePath(path);
  if (file === null || !path.startsWith(`${servicesDirectory}/`)) return;
  const reason = validateInstance(parseServicePath(file), body);
  if (reason === null) return;
  const detail = `"${path}" is not a valid service instance: ${reason}`;
  throw new Problem('ERR_BAD_ARGUMENT', detail);
}

function validateInstance(
  place: ReturnType<typeof parseServicePath>,
  body: Uint8Array,
): string | null {
  if (place === null) return `the path must be ${servicesDirectory}/NAME/INSTANCE`;
  for (const name of [place.service, place.id]) {
    const reason = checkServiceName(name);
    if (reason !== null) return `"${name}" is not a valid name: ${reason}`;
  }
  if (place.isWeight)
    return parseWeight(body) === null ? 'the weight must be from 0 to 1000' : null;
  const instance = parseInstance(body);
  return typeof instance === 'string' ? instance : null;
}

/** The number of keys per response chunk. */
const keysPerChunk = 2000;
/** No key is longer than this in JSON. */
const keyTextBytes = 40;

/** Handles POST /v1/keys/SPACE. Responds with one key per line, or with JSON. */
export async function takeKeys(exchange: Exchange, space: string): Promise<void> {
  const { connection, parameters, request, response, session } = exchange;
  const { headers } = request;
  if (Number(headers['content-length'] ?? 0) > 0 || headers['transfer-encoding'] !== undefined) {
    const detail = 'This request takes no body: pass parameters in the URL, as in "?n=1000"';
    throw new Problem('ERR_BAD_ARGUMENT', detail);
  }
  const set = await session.request({
    ...{ kind: 'keys', tag: session.nextTag(), space, ...withoutSession },
    count: parameters.integer('n') ?? 1,
    form: parameters.choice('form', keyForms),
    start: parameters.integer('start'),
    skip: parameters.integer('skip'),
    begin: null,
  });
  const isJson = /\bapplication\/json\b/i.test(headers.accept ?? '');
  const parts = new StreamedResponse(response, isJson ? mediaTypes.json : mediaTypes.text);
  const keyAt = createKeyGetter(set);
  const textAt = (index: number) => (isJson ? JSON.stringify(keyAt(index)) : `${keyAt(index)}\n`);
  for (let at = 0; at < set.count; at += keysPerChunk) {
    const length = Math.min(keysPerChunk, set.count - at);
    await connection.memory.reserveOutput(length * keyTextBytes);
    const before = isJson ? (at === 0 ? '{"keys":[' : ',') : '';
    const format = (): string =>
      Array.from({ length }, (_, i) => textAt(at + i)).join(isJson ? ',' : '');
    await connection.runInTurn(length * keyTextBytes, () => parts.write(before + format()));
  }
  parts.end(isJson ? ']}\n' : '');
}

/** Handles DELETE /v1/leases/ID, which ends the lease and deletes its files. */
export async function revokeLease({ response, session }: Exchange, id: string): Promise<void> {
  if (!/^[1-9][0-9]{0,14}$/.test(id)) {
    const detail = `Invalid lease id "${truncateForMessage(id)}": expected a positive integer of up to 15 digits`;
    throw new Problem('ERR_BAD_ARGUMENT', detail);
  }
  const [tag, lease] = [session.nextTag(), leaseId(Number(id))];
  const { revision } = await session.request({ kind: 'revoke', tag, lease, ...withoutSession });
  send(response, 200, mediaTypes.json, `${JSON.stringify({ lease, revision })}\n`);
}
