import type { ClockStore, Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, wrapInEnvelope } from './format/envelope.ts';
import { encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import type { SmallFiles } from './monitor/small-files.ts';
import { decodeVerified } from './recovery/corrupt.ts';

/** Version 1: the origin as a decimal text, because it is negative on a machine that believes it is 1970. */
const format = { magic: 'dzr-clck', version: 1 };
const file = dataDirNames.clock;

export const encodeClock = (originMs: number): Uint8Array =>
  wrapInEnvelope(format, encodeText(String(originMs)));

/** A damaged file counts as missing. The other voters then measure the downtime. */
export async function openClockFile(disk: Disk, files: SmallFiles): Promise<ClockStore> {
  const body = await readWrapped(disk, file, format);
  const isIntact = body instanceof Uint8Array;
  if (isIntact) await files.adopt(file);
  const store = {
    originMs: isIntact ? decodeVerified(file, () => Number(new Reader(body, file).text())) : null,
    async save(originMs: number): Promise<void> {
      await files.write(file, encodeClock(originMs));
      store.originMs = originMs;
    },
  };
  return store;
}
