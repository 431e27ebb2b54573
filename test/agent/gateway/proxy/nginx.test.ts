// @slow
// Runs the nginx recipe of the gateway's guide.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { trustedProxyTest } from '../../../../src/agent/gateway/proxy/trust.ts';
import { findFreePort } from '../../../support/free-addresses.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

/** Starts nginx with the recipe in front of a gateway, and returns its port. */
async function startNginx(gatewayPort: number): Promise<number> {
  const guide = readFileSync(
    new URL('../../../../docs/guides/gateway.md', import.meta.url),
    'utf8',
  );
  const [, recipe = ''] = /```nginx\n(.*?)```/s.exec(guide) ?? [];
  const directory = mkdtempSync(join(tmpdir(), 'doozer-nginx-'));
  const port = await findFreePort();
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
      server { listen 127.0.0.1:${port}; ${recipe.replace(':8080', `:${gatewayPort}`)} }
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
  await eventually(() => sendRequest(port, 'nowhere'));
  return port;
}

it.runIf(hasPrograms('nginx'))("passes on none of a client's own forwarding headers", async () => {
  const { directory, port } = await startProxy({ isTrustedProxy: trustedProxyTest(['127.0.0.1']) });
  const own = await instance(({ headers }, response) => response.end(JSON.stringify(headers)));
  directory.serve('web', [own.port]);
  directory.routes('shop.example', { '/': 'web' });
  const names = 'for proto host port prefix protocol scheme server ssl'
    .split(' ')
    .map((name) => `x-forwarded-${name}`)
    .concat('x-real-ip', 'x_real_ip', 'forwarded');
  const headers = Object.fromEntries(names.map((name) => [name, 'from-the-client']));
  const { body } = await sendRequest(await startNginx(port), 'shop.example', { headers });
  expect(body).not.toContain('from-the-client');
  expect(JSON.parse(body)).toMatchObject({
    'x-forwarded-for': '127.0.0.1, 127.0.0.1',
    'x-forwarded-proto': 'http',
    'x-forwarded-host': 'shop.example',
    'x-forwarded-port': '80',
  });
});
