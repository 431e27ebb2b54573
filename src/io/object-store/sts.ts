// Temporary credentials for a role, from AWS's Security Token Service.
import { readFile } from 'node:fs/promises';
import { AwsV4Signer } from 'aws4fetch';
import { limits, showFileName, trimBlanks } from '../../base/index.ts';
import { type Credentials, fetchFromProvider, requireCredentials } from './credential-values.ts';
import { storeRefusedError } from './store-errors.ts';
import type { Fetch } from './web.ts';
import { findText, parseXml } from './xml.ts';

export type StsConfig = {
  readonly endpoint: string;
  readonly region: string;
  readonly sessionName: string;
  readonly send: Fetch;
};

const formHeaders = { 'content-type': 'application/x-www-form-urlencoded' };

/** `settings` are those of the profile that names the role. */
export async function assumeRole(
  sts: StsConfig,
  role: string,
  base: Credentials,
  settings: ReadonlyMap<string, string>,
): Promise<Credentials> {
  const [externalId, seconds] = [settings.get('external_id'), settings.get('duration_seconds')];
  const body = createForm(sts, role, {
    Action: 'AssumeRole',
    ...(externalId !== undefined && { ExternalId: externalId }),
    ...(seconds !== undefined && { DurationSeconds: seconds }),
  });
  if (!URL.canParse(sts.endpoint))
    throw storeRefusedError('the endpoint of STS is not a URL: correct AWS_ENDPOINT_URL_STS');
  const { headers } = await new AwsV4Signer({
    method: 'POST',
    url: sts.endpoint,
    headers: formHeaders,
    body,
    service: 'sts',
    region: sts.region,
    accessKeyId: base.accessKeyId,
    secretAccessKey: base.secretAccessKey,
    ...(base.sessionToken !== undefined && { sessionToken: base.sessionToken }),
  }).sign();
  return request(sts, role, { headers, body });
}

export async function assumeRoleWithWebIdentity(
  sts: StsConfig,
  role: string,
  tokenFile: string,
): Promise<Credentials> {
  let token: string;
  try {
    token = trimBlanks(await readFile(tokenFile, 'utf8'));
  } catch (error) {
    const shown = showFileName(tokenFile);
    const message = `cannot read the token for the role ${role} in "${shown}"`;
    throw storeRefusedError(message, shown === tokenFile ? error : undefined);
  }
  const body = createForm(sts, role, {
    Action: 'AssumeRoleWithWebIdentity',
    WebIdentityToken: token,
  });
  return request(sts, role, { headers: formHeaders, body });
}

const createForm = (
  sts: StsConfig,
  role: string,
  fields: Readonly<Record<string, string>>,
): string =>
  new URLSearchParams({
    ...fields,
    Version: '2011-06-15',
    RoleArn: role,
    RoleSessionName: sts.sessionName,
  }).toString();

async function request(sts: StsConfig, role: string, init: RequestInit): Promise<Credentials> {
  const source = `the role ${role}`;
  const found = parseXml(
    await fetchFromProvider(
      source,
      sts.endpoint,
      limits.storeCredentialsMs,
      { method: 'POST', ...init },
      sts.send,
    ),
  );
  return requireCredentials(source, {
    AccessKeyId: findText(found, 'AccessKeyId'),
    SecretAccessKey: findText(found, 'SecretAccessKey'),
    Token: findText(found, 'SessionToken'),
    Expiration: findText(found, 'Expiration'),
  });
}
