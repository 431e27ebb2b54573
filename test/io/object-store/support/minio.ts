import { startMinio as startServer } from '../../../../firedrills/support/minio.ts';
import { freeAddresses, Scratch } from '../../../../firedrills/support/processes.ts';

export const minioKeys = { accessKeyId: 'AKTEST', secretAccessKey: 'SKTESTSKTEST' };

export type Minio = { readonly endpoint: string; readonly stop: () => Promise<void> };

/** Starts MinIO with an empty bucket named "backups". */
export async function startMinio(): Promise<Minio> {
  const scratch = new Scratch();
  const stop = () => scratch.cleanUp();
  const [address] = await freeAddresses(1);
  await startServer(scratch, address, 'backups', {
    AWS_ACCESS_KEY_ID: minioKeys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: minioKeys.secretAccessKey,
  }).catch((error) => stop().then(() => Promise.reject(error)));
  return { endpoint: `http://${address}`, stop };
}
