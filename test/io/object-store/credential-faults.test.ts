// Injects faults into each source of credentials, on a machine that also has a role.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { fetchContainerRole } from '../../../src/io/object-store/credentials/container.ts';
import { runCredentialProcess } from '../../../src/io/object-store/credentials/process.ts';
import { openBucket } from '../../../src/io/object-store/open-bucket.ts';
import { initStore } from '../../../src/server/backup/index.ts';
import { startProgram } from '../../cli/program.ts';
import { createBackupFixture } from '../../server/backup/fixture.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { createHome, sources } from './support/credential-sources.ts';
import { useS3Env } from './support/env.ts';
import { listen } from './support/network.ts';
import { s3Server } from './support/s3-server.ts';

const url = 's3://backups/b';

async function createBucket() {
  const bucket = await s3Server();
  onTestFinished(() => bucket.close());
  useS3Env(bucket.endpoint);
  await initStore({ store: await openBucket(url), key: null }, true);
  bucket.accessKeys = ['OWN', 'ROLE', 'MACHINE'];
  bucket.asked.length = 0;
  return bucket;
}

const faults = {
  'fails once': { status: 403, body: '' },
  'hangs once': 'stall',
  'responds with 503': { status: 503, body: '' },
} as const;

describe.each(Object.keys(sources))('if %s', (name) => {
  test.each(Object.keys(faults))('%s, the backup resumes with the same identity @slow', (fault) =>
    withEnoughTime(fault === 'hangs once' ? 1000 : 60_000, async (timeoutMs) => {
      const { busy, clock, copier } = await createBackupFixture();
      const bucket = await createBucket();
      const home = await createHome(bucket.endpoint);
      const { env, key = 'OWN', request } = sources[name](home);
      home.server.faults.set(request, [faults[fault]]);
      home.use(env);
      await busy(1);
      const { one } = copier(undefined, {
        store: await openBucket(url, undefined, undefined, timeoutMs),
      });
      try {
        await until(async () => {
          await clock.advance(100);
          return one.report().index > 0;
        }, 'the backup has data');
      } finally {
        await one.stop();
      }
      expect.soft(home.server.faults.get(request)).toEqual([]);
      const signers = bucket.asked.map(({ headers }) => /=(\w+)\//.exec(headers.authorization)[1]);
      expect.soft(new Set(signers)).toEqual(new Set([key]));
    }),
  );
});

test("a response of the container's endpoint that stalls leaves no connection open", async () => {
  let closed: Promise<unknown> | undefined;
  const server = createServer((_, response) => {
    closed = once(response, 'close');
    response.write('{');
  });
  const env = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `http://127.0.0.1:${await listen(server)}` };
  await withEnoughTime(200, async (ms) => {
    await expect(fetchContainerRole('x', env, ms)).rejects.toMatchObject({
      code: 'ERR_STORE_UNREACHABLE',
    });
    expect(closed).toBeDefined();
  });
  await closed;
});

describe('a credential_process that hangs', () => {
  const isAlive = (pid: number): boolean => {
    try {
      // A container may have no process that reaps orphans.
      return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
    } catch {
      return false;
    }
  };

  test.runIf(process.platform === 'linux')('is ended with its children', async () => {
    const { home } = await createHome();
    const file = join(home, 'pid');
    const pid = await withEnoughTime(200, async (ms) => {
      const command = `trap '' TERM; sleep 600 & echo $! >"${file}"; wait`;
      await expect(runCredentialProcess('x', command, ms)).rejects.toMatchObject({
        code: 'ERR_STORE_UNREACHABLE',
        message: expect.stringContaining('did not finish within'),
      });
      return Number.parseInt(readFileSync(file, 'utf8'), 10) || expect.unreachable();
    });
    await until(() => !isAlive(pid), 'the child has ended');
  });

  test('is run again by a command, which then exits @slow', async () => {
    const bucket = await createBucket();
    const home = await createHome(bucket.endpoint);
    home.server.faults.set(sources['credential_process'](home).request, ['stall']);
    home.use();
    const { exit, said } = startProgram(['doozer', 'backup', 'list', url]);
    expect(await exit, said.errors).toMatchObject({ code: 0 });
    expect(said.errors).toContain('contains no backups yet');
  });
});
