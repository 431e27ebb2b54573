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

/** No session of the tree: a repeat is a write of its own. */
export const alone = { session: noSession, seq: 0, ackedBelow: 0 } as const;
/** Whatever is there. */
const anyRevision = -1;
/** So often a file may change between the look at it and the write. */
const triesMax = 16;

type Written = { readonly revision: number; readonly isNew: boolean };

/** PUT. */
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

/** DELETE. Of a missing file too: so it may be repeated. */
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
 * Writes a file with a lease of its own, which ends `lengthMs` after this was last asked for. What is there already, with such a
 * lease, is not written again: its lease goes on.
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
    // It ended just now, and the file with it.
    if (isOwn && error.code === 'ERR_NO_LEASE') {
      return storeFor(session, path, body, conditions, lengthMs);
    }
    if (!isOwn) await revoke(session, lease);
    throw error;
  }
}

/** A lease that nothing goes with. If that cannot be done, it ends by itself. */
async function revoke(session: Session, lease: LeaseId): Promise<void> {
  const request = { kind: 'revoke', tag: session.tag(), lease, ...alone } as const;
  await session.ask(request).catch((error: unknown) => {
    if (!(error instanceof Problem)) throw error;
  });
}

/**
 * Whether the lease is of this file alone and of this length, and lasts that long from now on: one of an earlier epoch
 * ends, whatever signs of life come.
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
    // A millisecond may be lost between clocks.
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

/** Whether the write that took `revision` made the file. This node has it already, so nobody else is asked. */
async function isNew(session: Session, path: string, revision: number): Promise<boolean> {
  const request = { kind: 'stat', tag: session.tag(), path, rev: revision, least: null } as const;
  const found = await session.ask(request).catch((error: unknown) => {
    // Forgotten at once: with a history of a few revisions.
    if (error instanceof Problem) return null;
    throw error;
  });
  return found?.created === revision;
}

/**
 * Writes if the conditions hold, at one moment: if the file is where it was when they were judged.
 *
 * @throws Problem ERR_REV_MISMATCH, which tells where the file is.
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
  throw new Problem('ERR_OVERLOADED', `"${path}" changes all the time: ${triesMax} tries failed`);
}

async function revisionOf(session: Session, path: string): Promise<number> {
  const request = { kind: 'stat', tag: session.tag(), path, rev: null, least: null } as const;
  return (await session.ask(request)).revision;
}
