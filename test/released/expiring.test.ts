// @slow
// The commands and the gateway of the latest release do not take a file with a TTL for a permanent one.
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { eventually } from '../support/until.ts';
import { Sandbox } from './support.ts';

const sandbox = new Sandbox();
const run = (line, input) => sandbox.run('released', `doozer ${line}`, input);
let client;

beforeAll(async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  sandbox.start('current', `doozerd -l ${address} -w false --data-dir data`);
  sandbox.env.DOOZER_URI = address;
  client = await sandbox.client(address);
});
afterAll(() => sandbox.remove());

it("is temporary to the latest release's commands", async () => {
  await client.set('/app/brief', 'x', { ttl: '30d' });
  await client.set('/app/permanent', 'y');
  const { lease } = await client.get('/app/brief');
  expect(JSON.parse((await run('stat /app/brief --json')).out).leftMs).toBeGreaterThan(0);
  expect(JSON.parse((await run('export /app')).out)).toEqual({ permanent: 'y' });
  expect((await run('cp /app/brief /copy')).err).toContain('--allow permanent-copy');

  for (const line of ['touch /app/brief', 'mv /app /moved'])
    expect(await run(line)).toMatchObject({ code: 0 });
  const moved = await client.get('/moved/brief');
  expect([moved.lease, Math.round(moved.leftMs / 86_400_000)]).toEqual([lease, 30]);

  const revision = await client.revision();
  await client.deleteTree('/moved');
  await run(`undo /moved --to ${revision} --yes`);
  expect(await client.list('/moved').toArray()).toEqual(['permanent']);
});

it("is an instance to the latest release's gateway, which ignores a permanent file", async () => {
  const backend = createServer((_, response) => response.end('served')).listen(0, '127.0.0.1');
  onTestFinished(() => void backend.close());
  await once(backend, 'listening');
  const instance = JSON.stringify({ address: `127.0.0.1:${backend.address().port}` });
  await client.set('/service/permanent/1', instance);
  await client.set('/service/brief/1', instance, { ttl: '30d' });
  const [port] = await freePorts(1);
  sandbox.start('released', `doozer gateway --listen 127.0.0.1:${port}`);
  const request = async (service) => {
    const headers = { host: `${service}.localhost` };
    const [response] = await once(
      get({ host: '127.0.0.1', port, headers, agent: false }),
      'response',
    );
    return text(response);
  };
  await eventually(async () => expect(await request('brief')).toBe('served'));
  expect(await request('permanent')).not.toBe('served');
});
