// MinIO, a real S3 server, on loopback. `micromamba create -p DIR -c conda-forge minio-server` installs it as DIR/bin/minio.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { AwsClient } from 'aws4fetch';

export const hasMinio = spawnSync('minio', ['--version']).status === 0;

export const minioKeys = { accessKeyId: 'AKTEST', secretAccessKey: 'SKTESTSKTEST' };

export type Minio = { readonly endpoint: string; readonly stop: () => Promise<void> };

/** Starts MinIO with an empty bucket named "backups". */
export async function startMinio(): Promise<Minio> {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-minio-'));
  // The port is below the ephemeral range, and concurrent runs rarely choose the same one.
  const address = `127.0.0.1:${20_000 + (process.pid % 10_000)}`;
  // Stops MinIO however this process exits, because exiting closes the pipe.
  const script = 'minio "$@" </dev/null & cat >/dev/null; kill $!; wait $!';
  const args = ['server', '--quiet', '--address', address, join(directory, 'data')];
  const shell = spawn('sh', ['-c', script, 'sh', ...args], {
    env: {
      PATH: process.env['PATH'],
      HOME: directory,
      MINIO_ROOT_USER: minioKeys.accessKeyId,
      MINIO_ROOT_PASSWORD: minioKeys.secretAccessKey,
      MINIO_BROWSER: 'off',
      // Disables the check for updates.
      MINIO_UPDATE: 'off',
    },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = new Promise<void>((resolve) => shell.once('close', () => resolve()));
  const stop = async () => {
    shell.stdin.end();
    await ended;
    rmSync(directory, { recursive: true, force: true });
  };
  const endpoint = `http://${address}`;
  const client = new AwsClient({ ...minioKeys, service: 's3', region: 'us-east-1', retries: 0 });
  for (const until = Date.now() + 40_000; Date.now() < until; await pause(50)) {
    const made = await client.fetch(`${endpoint}/backups`, { method: 'PUT' }).catch(() => null);
    if (made?.ok) return { endpoint, stop };
  }
  await stop();
  throw new Error('MinIO did not start');
}
