// @slow
// Runs the nginx recipe of the gateway's guide.
import { expect, it } from 'vitest';
import { trustedProxyTest } from '../../../../src/agent/gateway/proxy/trust.ts';
import { readNginxRecipe, startNginx } from '../../../server/api/http/support/nginx.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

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
  const recipe = readNginxRecipe('guides/gateway.md').replace(':8080', `:${port}`);
  const { body } = await sendRequest(await startNginx(recipe), 'shop.example', { headers });
  expect(body).not.toContain('from-the-client');
  expect(JSON.parse(body)).toMatchObject({
    'x-forwarded-for': '127.0.0.1, 127.0.0.1',
    'x-forwarded-proto': 'http',
    'x-forwarded-host': 'shop.example',
    'x-forwarded-port': '80',
  });
});
