import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Network } from './network.ts';
import type { Scratch } from './processes.ts';
import { findProgram, Program } from './programs.ts';
import { run } from './root.ts';
import { until } from './wait.ts';

/** Starts an S3 server with the bucket `bucket` on port 9000 of the clients' namespace. */
export async function startMinio(
  scratch: Scratch,
  network: Network,
  keys: Readonly<Record<'AWS_ACCESS_KEY_ID' | 'AWS_SECRET_ACCESS_KEY', string>>,
): Promise<void> {
  const minio = findProgram('minio', 'minio-server from conda-forge');
  const directory = join(scratch.folder, 'minio');
  mkdirSync(join(directory, 'bucket'), { recursive: true });
  const address = `${network.hubIp}:9000`;
  const inHub = ['netns', 'exec', network.hub];
  const env = {
    PATH: process.env['PATH'],
    HOME: scratch.folder,
    MINIO_ROOT_USER: keys.AWS_ACCESS_KEY_ID,
    MINIO_ROOT_PASSWORD: keys.AWS_SECRET_ACCESS_KEY,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
  };
  const command = ['ip', ...inHub, minio, 'server', '--address', address, directory];
  const store = new Program(scratch, 'minio', command, { env });
  const url = `http://${address}/minio/health/cluster`;
  const isUp = () => {
    try {
      return run('ip', ...inHub, 'curl', '-fsS', '--noproxy', '*', '-m', '2', url);
    } catch {
      throw new Error(store.output);
    }
  };
  await until('MinIO', 20_000, isUp, 250);
}
