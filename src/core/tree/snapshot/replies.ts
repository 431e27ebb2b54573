// The encoding of replies in snapshots and digests.
import {
  ClusterError,
  type ErrorCode,
  isErrorCode,
  keyForms,
  leaseId,
  revision,
} from '../../../base/index.ts';
import { type Path, parsePath } from '../../paths/index.ts';
import { noAuthorship } from '../authors.ts';
import { readOutcome, writeOutcome } from '../etcd/outcomes.ts';
import type { Counted, File, OperationResult, Reply } from '../types.ts';
import { ByteReader, ByteWriter } from './bytes.ts';

/*
 * A reply is its kind (0 applied, 1 counted, 2 granted, 3 decided, 4 refused, 5 keys, 6 etcd,
 * 7 deleted, 8 enqueued, 9 counted with `leftMs`) and revision, followed by:
 *
 * - counted: the value, and then any `leftMs`
 * - granted: the lease
 * - decided: 0 or 1, the number of results, then each result: 0 and the revision; 1, the revision
 *   and the value; 2 for a missing file; 3, created, changed, lease, body length and body; or 4,
 *   which is 1 followed by `leftMs`
 * - refused: code, detail
 * - keys: the form's index in `keyForms`, first, random, count
 * - etcd: the etcd revision and the outcome (`etcd/outcomes.ts`)
 * - deleted: count, kept, then the paths firstKept and next, each empty if there is none
 * - enqueued: the lease, then 0 if `previous` is unknown, or else `previous` plus 1
 *
 * A value is a sign byte (1 if negative) followed by its magnitude.
 */
const kinds = [
  'applied',
  'counted',
  'granted',
  'decided',
  'refused',
  'keys',
  'etcd',
  'deleted',
  'enqueued',
  'countedWithLeftMs',
] as const;

/** Encodes a single reply, for forwarding. */
export function encodeReply(reply: Reply): Uint8Array {
  const writer = new ByteWriter();
  writeReply(writer, reply);
  return writer.toBytes();
}

/** @throws ERR_BAD_FRAME unless `bytes` contains exactly one reply. */
export function decodeReply(bytes: Uint8Array): Reply {
  const reader = new ByteReader((what, at) => {
    throw new ClusterError('ERR_BAD_FRAME', `Cannot read a reply at byte ${at}: ${what}`);
  });
  reader.beginRecord(bytes, 0, bytes.length);
  const reply = readReply(reader);
  reader.expectRecordEnd();
  return reply;
}

export function writeReply(writer: ByteWriter, reply: Reply): void {
  writer.byte(kinds.indexOf('leftMs' in reply ? 'countedWithLeftMs' : reply.kind));
  writer.varint(reply.revision);
  switch (reply.kind) {
    case 'applied':
      return;
    case 'counted':
      return writeCount(writer, reply);
    case 'granted':
      return writer.varint(reply.lease);
    case 'enqueued':
      writer.varint(reply.lease);
      return writer.varint(reply.previous === null ? 0 : reply.previous + 1);
    case 'decided':
      writer.byte(reply.succeeded ? 1 : 0);
      writer.varint(reply.results.length);
      for (const result of reply.results) writeResult(writer, result);
      return;
    case 'refused':
      writer.text(reply.code);
      writer.text(reply.detail);
      return;
    case 'etcd':
      writer.varint(reply.etcdRevision);
      return writeOutcome(writer, reply.outcome);
    case 'deleted':
      writer.varint(reply.count);
      writer.varint(reply.kept);
      writer.text(reply.firstKept ?? '');
      return writer.text(reply.next ?? '');
    case 'keys':
      writer.byte(keyForms.indexOf(reply.form));
      writer.varint(reply.first);
      writer.varint(reply.random);
      writer.varint(reply.count);
  }
}

function writeResult(writer: ByteWriter, result: OperationResult): void {
  if (result.kind === 'written') {
    writer.byte(0);
    writer.varint(result.revision);
  } else if (result.kind === 'counted') {
    writer.byte(result.leftMs === undefined ? 1 : 4);
    writer.varint(result.revision);
    writeCount(writer, result);
  } else if (result.file === null) {
    writer.byte(2);
  } else {
    const { body, created, changed, lease } = result.file;
    writer.byte(3);
    writer.varint(created);
    writer.varint(changed);
    writer.varint(lease);
    writer.varint(body.length);
    writer.raw(body);
  }
}

function writeCount(writer: ByteWriter, { leftMs, value }: Counted): void {
  writer.byte(value < 0 ? 1 : 0);
  writer.varint(Math.abs(value));
  if (leftMs !== undefined) writer.varint(leftMs);
}

export function readReply(reader: ByteReader): Reply {
  const kind = kinds[reader.byte()];
  const at = revision(reader.varint());
  switch (kind) {
    case 'applied':
      return { kind, revision: at };
    case 'counted':
      return { kind, revision: at, value: readValue(reader) };
    case 'countedWithLeftMs':
      return { kind: 'counted', revision: at, value: readValue(reader), leftMs: reader.varint() };
    case 'granted':
      return { kind, revision: at, lease: leaseId(reader.varint()) };
    case 'enqueued': {
      const [lease, previous] = [leaseId(reader.varint()), reader.varint() - 1];
      return { kind, revision: at, lease, previous: previous < 0 ? null : previous };
    }
    case 'decided': {
      const succeeded = reader.byte() === 1;
      const results: OperationResult[] = [];
      for (let left = reader.varint(); left > 0; left--) results.push(readResult(reader));
      return { kind, revision: at, succeeded, results };
    }
    case 'refused': {
      const code: string = reader.text();
      if (!isErrorCode(code)) return reader.fail('unknown error code');
      return { kind, code: code satisfies ErrorCode, detail: reader.text(), revision: at };
    }
    case 'etcd':
      return { kind, revision: at, etcdRevision: reader.varint(), outcome: readOutcome(reader) };
    case 'deleted': {
      const [count, kept] = [reader.varint(), reader.varint()];
      const [firstKept, next] = [readPathOrNull(reader), readPathOrNull(reader)];
      return { kind, revision: at, count, kept, firstKept, next };
    }
    case 'keys': {
      const form = keyForms[reader.byte()] ?? reader.fail('unknown key form');
      const [first, random, count] = [reader.varint(), reader.varint(), reader.varint()];
      return { kind, revision: at, form, first, random, count };
    }
    default:
      return reader.fail('unknown reply kind');
  }
}

function readPathOrNull(reader: ByteReader): Path | null {
  const text = reader.text();
  return text === '' ? null : (parsePath(text) ?? reader.fail('invalid path'));
}

function readResult(reader: ByteReader): OperationResult {
  switch (reader.byte()) {
    case 0:
      return { kind: 'written', revision: revision(reader.varint()) };
    case 1:
      return { kind: 'counted', revision: revision(reader.varint()), value: readValue(reader) };
    case 2:
      return { kind: 'read', file: null };
    case 3: {
      const created = revision(reader.varint());
      const changed = revision(reader.varint());
      const lease = leaseId(reader.varint());
      const body = reader.raw(reader.varint());
      // Files read by a transaction are returned without their author.
      const file: File = { body, created, changed, lease, ...noAuthorship };
      return { kind: 'read', file };
    }
    case 4: {
      const [at, value] = [revision(reader.varint()), readValue(reader)];
      return { kind: 'counted', revision: at, value, leftMs: reader.varint() };
    }
    default:
      return reader.fail('unknown result kind');
  }
}

function readValue(reader: ByteReader): number {
  const sign = reader.byte();
  const size = reader.varint();
  return sign === 1 && size > 0 ? -size : size;
}
