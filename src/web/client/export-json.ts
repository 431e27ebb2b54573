import { base64Key, toExportText } from '../../base/index.ts';
import type { EncodedFile } from '../../server/api/web/page-types/index.ts';
import { decodeBody } from '../format.ts';
import { baseName } from '../paths.ts';

/** Formats the files below a directory in the JSON format of `doozer export`. */
export function formatExport(directory: string, files: readonly EncodedFile[]): string {
  // A name may be `__proto__`.
  const root = Object.create(null);
  for (const { path, bodyBase64 } of files) {
    let parent = root;
    for (const name of path.slice(directory.length).split('/').filter(Boolean).slice(0, -1)) {
      parent[name] ??= Object.create(null);
      parent = parent[name];
    }
    parent[baseName(path)] = toExportText(decodeBody(atob(bodyBase64))) ?? {
      [base64Key]: bodyBase64,
    };
  }
  return `${JSON.stringify(root, null, 2)}\n`;
}
