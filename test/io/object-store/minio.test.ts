import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getDefaultRoleAssumer } from '@aws-sdk/nested-clients/sts';
import { FetchHttpHandler } from '@smithy/fetch-http-handler';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { createSender } from '../../../src/io/object-store/connection.ts';
import { CredentialFetcher } from '../../../src/io/object-store/credentials/fetcher.ts';
import { openStore, verifyStore } from '../../../src/io/object-store/index.ts';
import { openBucket } from '../../../src/io/object-store/open-bucket.ts';
import { describeStore, listNames } from '../../contracts/store.contract.ts';
import { hasPrograms } from '../../support/programs.ts';
import { useS3Env } from './support/env.ts';
import { type Minio, minioKeys, startMinio } from './support/minio.ts';

describe.runIf(hasPrograms('minio'))('a real S3 server', () => {
  let server: Minio;
  let opened = 0;
  beforeAll(async () => {
    server = await startMinio();
  });
  afterAll(() => server?.stop());

  const open = (secret = minioKeys.secretAccessKey, url = `s3://backups/é +%/${++opened}`) => {
    useS3Env(server.endpoint, { AWS_SECRET_ACCESS_KEY: secret });
    return openStore(url);
  };

  describeStore(() => open());

  test('paginates listings', async () => {
    useS3Env(server.endpoint, { AWS_SECRET_ACCESS_KEY: minioKeys.secretAccessKey });
    const store = await openBucket('s3://backups/pages', 10_000, 3);
    const names = Array.from({ length: 10 }, (_, i) => `${i % 2}/${i}`).sort();
    for (const name of names) await store.create(name, utf8('x'));
    expect(await listNames(store)).toEqual(names);
    expect(await listNames(store, '1/', '1/1')).toEqual(names.slice(6));
  });

  test('accepts the signature of a request for a role, and the credentials that it returns', async () => {
    const { accessKeyId, secretAccessKey } = minioKeys;
    const home = mkdtempSync(join(tmpdir(), 'doozer-aws-'));
    onTestFinished(() => rmSync(home, { recursive: true }));
    writeFileSync(
      join(home, 'config'),
      `[default]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = base\n[profile base]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}`,
    );
    useS3Env(server.endpoint, {
      AWS_CONFIG_FILE: join(home, 'config'),
      AWS_ACCESS_KEY_ID: '',
      AWS_SECRET_ACCESS_KEY: '',
    });
    const fetcher = new CredentialFetcher('us-east-1', await createSender({}, {}), 60_000);
    expect((await fetcher.fetch()).sessionToken).not.toBe('');
    await verifyStore(await openStore('s3://backups/role'));
  });

  test('tells credentials that may write from those that may not, without storing an object', async () => {
    const store = await open();
    await store.checkWritable('a');
    expect(await listNames(store)).toEqual([]);
    const Statement = [{ Effect: 'Allow', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::*'] }];
    const requestHandler = new FetchHttpHandler();
    const reader = await getDefaultRoleAssumer({ region: 'us-east-1', requestHandler })(minioKeys, {
      RoleArn: 'arn:aws:iam::1:role/reader',
      RoleSessionName: 'reader',
      Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
    useS3Env(server.endpoint, {
      AWS_ACCESS_KEY_ID: reader.accessKeyId,
      AWS_SECRET_ACCESS_KEY: reader.secretAccessKey,
      AWS_SESSION_TOKEN: reader.sessionToken,
    });
    await expect((await openStore(store.name)).checkWritable('a')).rejects.toThrow('s3:PutObject');
  });

  test('rejects a wrong secret and a missing bucket', async () => {
    const withWrongSecret = await open('wrong');
    await expect(withWrongSecret.create('a', utf8('x'))).rejects.toMatchObject({
      code: 'ERR_STORE_REFUSED',
      message: expect.stringContaining('the secret key does not match'),
    });
    const withWrongBucket = await open(undefined, 's3://backup');
    await expect(listNames(withWrongBucket)).rejects.toMatchObject({
      code: 'ERR_STORE_REFUSED',
      message: expect.stringContaining('the bucket does not exist'),
    });
  });
});
