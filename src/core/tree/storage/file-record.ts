import { type LeaseId, leaseId, type Revision, revision } from '../../../base/index.ts';
import type { AuthorReader } from '../authors.ts';
import type { ByteReader } from '../snapshot/bytes.ts';
import type { Authorship } from '../types.ts';

/** The metadata that a snapshot stores between a file's path and its body. */
export type FileRecord = Authorship & {
  readonly created: Revision;
  readonly changed: Revision;
  readonly lease: LeaseId;
};

/** @param authors  `null` if the snapshot's behaviour version does not record authors. */
export function readFileRecord(reader: ByteReader, authors: AuthorReader | null): FileRecord {
  const created = revision(reader.varint());
  const changed = revision(reader.varint());
  const lease = leaseId(reader.varint());
  const by = authors === null ? null : authors.read(reader);
  const wallSeconds = by === null ? 0 : reader.varint();
  return { created, changed, lease, by, wallSeconds };
}
