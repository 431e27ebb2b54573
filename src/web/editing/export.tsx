import { formatCount, formatNumber } from '../format.ts';
import { inspectBody } from '../kubernetes.tsx';
import { baseName } from '../paths.ts';
import { fromBase64, readDirectory } from '../stored.ts';
import { decodeExactly } from '../text.ts';
import { confirmAction } from './confirm.tsx';

export function saveAs(name: string, contents: BlobPart) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([contents], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Downloads a directory in the JSON format of `doozer export`. */
export async function exportDirectory(directory: string) {
  const { revision, files: all } = await readDirectory(directory);
  const files = all.filter(({ isLeased }) => !isLeased);
  // A name may be `__proto__`.
  const root = Object.create(null);
  let secretCount = 0;
  for (const { path, bodyBase64 } of files) {
    let parent = root;
    for (const name of path.slice(directory.length).split('/').filter(Boolean).slice(0, -1)) {
      parent[name] ??= Object.create(null);
      parent = parent[name];
    }
    const bytes = fromBase64(bodyBase64);
    parent[baseName(path)] = (bytes && decodeExactly(bytes)) ?? { $base64: bodyBase64 };
    if (inspectBody(bytes).hasSecret) secretCount += 1;
  }
  const name = `${baseName(directory).replace(/[^\w.-]/g, '_') || 'doozer'}.json`;
  await confirmAction({
    title: `Export ${directory}`,
    body: (
      <>
        <p>
          This saves {formatCount(files.length, 'file')} as of revision {formatNumber(revision)}
          {all.length > files.length &&
            `, and omits ${formatCount(all.length - files.length, 'file')} with a lease`}
          . To write them back, run:
        </p>
        <pre class="body">
          doozer import {directory} {name}
        </pre>
        {secretCount > 0 && (
          <p class="message">
            The export contains the data of {formatCount(secretCount, 'Kubernetes Secret')}.
          </p>
        )}
      </>
    ),
    action: 'Download',
    run: async () => {
      saveAs(name, `${JSON.stringify(root, null, 2)}\n`);
      return null;
    },
  });
}
