import { isKubernetesSecret } from '../../core/secrets/index.ts';
import { formatCount, formatNumber } from '../format.ts';
import { loadOperations } from '../load-operations.ts';
import { baseName } from '../paths.ts';
import { confirmAction } from './confirm.tsx';

export function saveAs(name: string, contents: BlobPart): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([contents], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Downloads a directory in the JSON format of `doozer export`. */
export async function exportDirectory(directory: string): Promise<void> {
  const { formatExport, readDirectory } = await loadOperations();
  const { revision, files: all } = await readDirectory(directory);
  const files = all.filter(({ isLeased }) => !isLeased);
  const secretCount = files.filter(({ bodyBase64 }) => isKubernetesSecret(atob(bodyBase64))).length;
  const name = `${baseName(directory).replace(/[^\w.-]/g, '_') || 'doozer'}.json`;
  await confirmAction({
    title: `Export ${directory}`,
    body: (
      <>
        <p>
          This saves {formatCount(files.length, 'file')} as of revision {formatNumber(revision)}
          {all.length > files.length &&
            `, and omits ${formatCount(all.length - files.length, 'file')} with a lease or TTL`}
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
    isLocal: true,
    run: async () => {
      saveAs(name, formatExport(directory, files));
      return null;
    },
  });
}
