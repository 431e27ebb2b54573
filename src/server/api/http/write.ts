import {
  fileLeaseWindow,
  type LeaseId,
  limits,
  noLease,
  noSession,
  sameBytes,
} from '../../../base/index.ts';
import type { NativeOperation } from '../../../protocol/native/index.ts';
import { mediaTypes, send } from './answer.ts';
import { bodyOf } from './body.ts';
import { Conditions } from './conditions.ts';
import type { Exchange } from './exchange.ts';
import { checkInstance } from './instance.ts';
import { Problem } from './problem.ts';
import { mismatch } from './read.ts';
import type { Session } from './session.ts';

/** Writes without a tree session, so a repeated request is not deduplicated. */
export const alone = { session: noSession, seq: 0, ackedBelow: 0 } as const;
const anyRevision = -1;
/** The maximum number of attempts when the file changes between the read and the write. */
const triesMax = 16;

type Written = { readonly revision: number; readonly isNew: boolean };

export async function put(exchange: Exchange, path: string): Promise<void> {
  const { connection, parameters, request, response, session } = exchange;
  const { leaseLengthMsMax, leaseLengthMsMin, valueBytesMax } = limits;
  const lengthMs = parameters.duration('length', leaseLengthMsMin, leaseLengthMsMax);
  const conditions = new Conditions(request.headers);
  const body = await bodyOf(request, response, connection, valueBytesMax);
  if (lengthMs !== null) checkInstance(path, body);
  const { revision, isNew } =
    lengthMs === null
      ? await store(session, path, body, conditions, noLease)
      : await storeFor(session, path, body, conditions, lengthMs);
  const text = `{"path":"${path}","revision":${revision}}\n`;
  send(response, isNew ? 201 : 200, mediaTypes.json, text, { etag: `"${revision}"` });
}

/** Handles DELETE. It is idempotent: deleting a missing file succeeds. */
export async function remove(exchange: Exchange, path: string): Promise<void> {
  const { request, response, session } = exchange;
  const conditions = new Conditions(request.headers);
  const operation = { kind: 'delete', path, rev: anyRevision } as const;
  const { revision } = conditions.isEmpty
    ? await session.ask({ ...operation, tag: session.tag(), ...alone })
    : await writeIf(session, path, conditions, operation);
  send(response, 200, mediaTypes.json, `{"path":"${path}","revision":${revision}}\n`);
}

async function store(
  session: Session,
  path: string,
  body: Uint8Array,
  conditions: Conditions,
  lease: LeaseId,
): Promise<Written> {
  const rev = anyRevision;
  if (!conditions.isEmpty) {
    return writeIf(session, path, conditions, { kind: 'set', path, body, rev, lease });
  }
  const tag = session.tag();
  const { revision } = await session.ask({ kind: 'set', tag, path, body, rev, lease, ...alone });
  return { revision, isNew: await isNew(session, path, revision) };
}

/**
 * Writes a file with its own lease, which expires `lengthMs` after the latest request. If the file
 * already has this body and such a lease, only the lease is renewed.
 */
async function storeFor(
  session: Session,
  path: string,
  body: Uint8Array,
  conditions: Conditions,
  lengthMs: number,
): Promise<Written> {
  const request = { kind: 'get', tag: session.tag(), path, rev: null, least: null } as const;
  const found = await session.ask(request);
  if (conditions.judge(found.revision) !== 'holds') throw mismatch(path, found.revision);
  const isOwn = found.lease !== noLease && (await isKept(session, path, found.lease, lengthMs));
  if (isOwn && sameBytes(found.body, body)) return { revision: found.revision, isNew: false };
  const lease = isOwn ? found.lease : await granted(session, lengthMs);
  try {
    return await store(session, path, body, conditions, lease);
  } catch (error) {
    if (!(error instanceof Problem) || error.effect === 'unknown') throw error;
    // The lease has just expired, which deleted the file.
    if (isOwn && error.code === 'ERR_NO_LEASE') {
      return storeFor(session, path, body, conditions, lengthMs);
    }
    if (!isOwn) await revoke(session, lease);
    throw error;
  }
}

/** Revokes an unused lease. If that fails, the lease simply expires. */
async function revoke(session: Session, lease: LeaseId): Promise<void> {
  const request = { kind: 'revoke', tag: session.tag(), lease, ...alone } as const;
  await session.ask(request).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error;
  });
}

/**
 * Renews the lease if it holds only this file and has this length, and returns whether it now lasts
 * the full length. A lease from an earlier epoch expires despite keep-alives.
 */
async function isKept(
  session: Session,
  path: string,
  lease: LeaseId,
  lengthMs: number,
): Promise<boolean> {
  try {
    const question = { kind: 'lease', tag: session.tag(), lease, offset: 0, limit: 2 } as const;
    const { lengthMs: its, paths } = await session.ask(question);
    if (its !== lengthMs || paths.length !== 1 || paths[0] !== path) return false;
    const sign = { kind: 'keepAlive', tag: session.tag(), leases: [lease], renew: true } as const;
    const { leftMs } = await session.ask(sign);
    // Allow for a difference of one millisecond between clocks.
    return (leftMs[0] ?? 0) >= lengthMs - 1;
  } catch (error) {
    if (error instanceof Problem && error.code === 'ERR_NO_LEASE') return false;
    throw error;
  }
}

async function granted(session: Session, lengthMs: number): Promise<LeaseId> {
  const [tag, window] = [session.tag(), fileLeaseWindow];
  return (await session.ask({ kind: 'grant', tag, lengthMs, window, ...alone })).lease;
}

/**
 * Returns whether the write at `revision` created the file. This node has already applied it, so
 * the read is local.
 */
async function isNew(session: Session, path: string, revision: number): Promise<boolean> {
  const request = { kind: 'stat', tag: session.tag(), path, rev: revision, least: null } as const;
  const found = await session.ask(request).catch((error: unknown) => {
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
  session: Session,
  path: string,
  conditions: Conditions,
  operation: NativeOperation,
): Promise<Written> {
  let before = conditions.likely;
  for (let tries = 0; tries < triesMax; tries++) {
    before ??= await revisionOf(session, path);
    if (conditions.judge(before) !== 'holds') throw mismatch(path, before);
    const { revision, succeeded } = await session.ask({
      kind: 'transact',
      tag: session.tag(),
      compares: [{ kind: 'changed', path, relation: 'equal', revision: before }],
      ifTrue: [operation],
      ifFalse: [],
      ...alone,
    });
    if (succeeded) return { revision, isNew: before === 0 };
    before = null;
  }
  throw new Problem(
    'ERR_OVERLOADED',
    `"${path}" is being modified concurrently: gave up after ${triesMax} attempts`,
  );
}

async function revisionOf(session: Session, path: string): Promise<number> {
  const request = { kind: 'stat', tag: session.tag(), path, rev: null, least: null } as const;
  return (await session.ask(request)).revision;
}
