// Runs the real nginx with a recipe from the manual.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { findFreePort } from '../../../../support/free-addresses.ts';
import { eventually } from '../../../../support/until.ts';

/** Returns the first nginx block of a page below `docs`. */
export function readNginxRecipe(page: string): string {
  const text = readFileSync(new URL(`../../../../../docs/${page}`, import.meta.url), 'utf8');
  return /```nginx\n(.*?)```/s.exec(text)[1];
}

/** Starts nginx for the current test, with these contents of a `server` block. Returns its port. */
export async function startNginx(server: string): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'doozer-nginx-'));
  const port = await findFreePort();
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; log_not_found off;
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
      server { listen 127.0.0.1:${port}; ${server} }
    }`,
  );
  const nginx = spawn('nginx', ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const closed = once(nginx, 'close');
  onTestFinished(async () => {
    nginx.kill();
    await closed;
    rmSync(directory, { recursive: true });
  });
  await eventually(async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
  });
  return port;
}
