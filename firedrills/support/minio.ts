// MinIO, a real S3 server. `micromamba create -p DIR -c conda-forge minio-server` installs it as DIR/bin/minio.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Scratch } from './processes.ts';
import { findProgram, Program } from './programs.ts';
import { Subprocess } from './subprocess.ts';
import { poll } from './wait.ts';

const probe = `fetch(process.argv[1], { signal: AbortSignal.timeout(2000) })
  .then(({ ok }) => process.exit(ok ? 0 : 1))`;

/** Starts a server with one empty bucket. `via` is the command prefix that enters its namespace. */
export async function startMinio(
  scratch: Scratch,
  address: string,
  bucket: string,
  keys: Readonly<Record<'AWS_ACCESS_KEY_ID' | 'AWS_SECRET_ACCESS_KEY', string>>,
  via: readonly string[] = [],
): Promise<void> {
  const minio = findProgram('minio', 'minio-server from conda-forge');
  const directory = join(scratch.folder, 'minio');
  mkdirSync(join(directory, bucket), { recursive: true });
  const env = {
    PATH: process.env['PATH'],
    HOME: scratch.folder,
    MINIO_ROOT_USER: keys.AWS_ACCESS_KEY_ID,
    MINIO_ROOT_PASSWORD: keys.AWS_SECRET_ACCESS_KEY,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
  };
  const command = [...via, minio, 'server', '--address', address, directory];
  const server = new Program(scratch, 'minio', command, { env, isTethered: true });
  const url = `http://${address}/minio/health/cluster`;
  // Only a process in the same namespace can reach it.
  const isUp = async (): Promise<boolean> => {
    server.expectRunning();
    const client = new Subprocess([...via, process.execPath, '-e', probe, url], { env });
    return (await client.communicate()).status === 0;
  };
  await poll('MinIO to start', isUp, { everyMs: 250 });
}
