// The quotas in a snapshot's header. It stores their usage, so that loading need not count files.
import { parsePath } from '../../paths/index.ts';
import type { ByteReader, ByteWriter } from '../snapshot/bytes.ts';
import { directoryQuotasVersion } from '../types.ts';
import { DirectoryQuotas, quotaRules } from './directory-quotas.ts';

export function writeQuotas(writer: ByteWriter, quotas: DirectoryQuotas): void {
  writer.varint(quotas.size);
  for (const { path, filesMax, bytesMax, files, bytes } of quotas.list()) {
    writer.text(path);
    for (const max of [filesMax, bytesMax]) {
      writer.byte(max === null ? 0 : 1);
      if (max !== null) writer.varint(max);
    }
    writer.varint(files);
    writer.varint(bytes);
  }
}

export function readQuotas(reader: ByteReader, behaviourVersion: number): DirectoryQuotas {
  const count = reader.varint();
  if (count > (behaviourVersion < directoryQuotasVersion ? 0 : quotaRules.quotasMax))
    reader.fail('too many quotas for the behaviour version');
  const readMax = (): number | null => (reader.byte() === 0 ? null : reader.varint());
  let quotas = new DirectoryQuotas();
  for (let i = 0; i < count; i++) {
    const path = parsePath(reader.text()) ?? reader.fail('malformed path');
    const [filesMax, bytesMax] = [readMax(), readMax()];
    const [files, bytes] = [reader.varint(), reader.varint()];
    quotas = quotas.with({ path, filesMax, bytesMax, files, bytes });
  }
  return quotas;
}
