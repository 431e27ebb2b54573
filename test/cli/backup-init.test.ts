import { expect, it, onTestFinished } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { useS3Env } from '../io/object-store/support/env.ts';
import { s3Server } from '../io/object-store/support/s3-server.ts';
import { FakeTerminal } from './fake-terminal.ts';

it('does not initialise a bucket whose listing omits new objects', async () => {
  const server = await s3Server();
  onTestFinished(server.close);
  server.page = '<ListBucketResult></ListBucketResult>';
  useS3Env(server.endpoint);
  const terminal = new FakeTerminal();
  expect(await doozer(['backup', 'init', 's3://backups/a'], terminal)).toBe(2);
  expect(terminal.errors).toContain('its listing omits an object');
  expect(server.objects.size).toBe(0);
});
