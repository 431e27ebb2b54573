import { formatByteSize } from '../../base/index.ts';
import type { EncodedFile, FilePage } from '../../server/api/web/page-types/index.ts';
import { getJson, RequestError } from '../api.ts';

/** The paths and values of a directory that the page holds in memory, for an export or a rename. */
const directoryBytesMax = 32 * 1024 * 1024;

/** Overestimates by up to two bytes. */
const getBodyBytes = ({ bodyBase64 }: { bodyBase64: string }): number =>
  (bodyBase64.length / 4) * 3;

/** Reads all files below a directory, at one revision. */
export async function readDirectory(path: string) {
  const files: EncodedFile[] = [];
  const query = new URLSearchParams({ path });
  for (let bytes = 0; bytes <= directoryBytesMax;) {
    const page = await getJson<FilePage>(`/$directory?${query}`);
    files.push(...page.files);
    if (page.next === null) return { revision: page.revision, files };
    for (const file of page.files) bytes += file.path.length + getBodyBytes(file);
    query.set('revision', String(page.revision));
    query.set('after', page.next);
  }
  const reason = `${path} has more than ${formatByteSize(directoryBytesMax)}; choose a subdirectory, or use "doozer export"`;
  throw new RequestError('rejected', reason);
}
