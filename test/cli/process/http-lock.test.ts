// A lock that one client takes as a leased file, as the HTTP guide shows, and another as a queue.
import { expect, it, onTestFinished, vi } from 'vitest';
import { Watches } from '../../../src/client/data/watch.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { startProgram } from '../program.ts';
import { useRealNode } from '../real-node.ts';

const { address, client } = useRealNode();

async function request(method: string, path: string, headers: Record<string, string>) {
  const query = method === 'PUT' ? '?length=10m' : '';
  const response = await fetch(`http://${address()}/v1/tree${path}${query}`, { method, headers });
  await response.text();
  return { status: response.status, etag: response.headers.get('etag') ?? '' };
}
const take = (path: string) => request('PUT', path, { 'if-none-match': '*' });
const start = (...words: string[]) =>
  startProgram(['doozer', 'lock', ...words], { env: { DOOZER_URI: address() } });

it('lets doozer lock and an HTTP client wait for each other', async () => {
  const { etag, status } = await take('/lock/deploy');
  expect(status).toBe(201);
  const { exit, input, said } = start('deploy', '--', 'sh', '-c', 'echo held; cat');
  expect((await start('--try', 'deploy', '--', 'true').exit).code).toBe(122);
  expect(said).toEqual({ output: '', errors: '' });
  await request('DELETE', '/lock/deploy', { 'if-match': etag });
  await until(() => said.output === 'held\n', 'the program');
  expect((await take('/lock/deploy')).status).toBe(412);
  for (const method of ['PUT', 'DELETE'])
    expect((await request(method, '/lock/deploy', { 'if-match': etag })).status).toBe(412);
  input.end();
  expect((await exit).code).toBe(0);
  expect((await take('/lock/deploy')).status).toBe(201);
});

it.each([
  ['lock', (path) => client().lock(path)],
  ['campaign', (path) => client().campaign(path, 'me')],
  ['semaphore', (path) => client().semaphore(path, 2)],
  ['writeLock', (path) => client().writeLock(path)],
  ['namespace', () => client().namespace('/lock').lock('/namespace')],
])('makes %s wait until the lease of the file ends', async (name, acquire) => {
  const path = `/lock/${name}`;
  await take(path);
  const { lease } = await client().get(path);
  const watch = vi.spyOn(Watches.prototype, 'startForLock');
  onTestFinished(() => watch.mockRestore());
  const acquiring = acquire(path);
  await until(() => watch.mock.calls.some(([glob]) => path.endsWith(glob)), 'the wait');
  const revision = await client().revoke(lease);
  expect((await acquiring).token).toBeGreaterThan(revision);
  expect((await take(path)).status).toBe(412);
});

it('reports the file as a holder', async () => {
  await take('/lock/busy');
  expect(await client().tryLock('/lock/busy')).toBeNull();
  await withEnoughTime(200, (timeoutMs) =>
    expect(client().lock('/lock/busy', { timeoutMs })).rejects.toMatchObject({
      code: 'ERR_TIMEOUT',
      isHeld: true,
    }),
  );
});

it('does not wait for a file or a directory that stays', async () => {
  await client().set('/lock/plain', '');
  for (const path of ['/lock/plain', '/lock/plain/below'])
    for (const method of ['lock', 'tryLock'])
      await expect(client()[method](path)).rejects.toMatchObject({
        code: 'ERR_NOT_DIRECTORY',
        message: expect.stringContaining('"/lock/plain" is a file without a lease'),
      });
  await expect(client().namespace('/lock/plain/a').lock('/b')).rejects.toMatchObject({
    code: 'ERR_NOT_DIRECTORY',
  });
  await client().set('/lock/directory/file', '');
  expect((await take('/lock/directory')).status).toBe(409);
});
