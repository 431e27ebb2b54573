// Gets the credentials of the container's role. The SDK's provider cannot be cancelled, so each
// response that stalled would leave a connection open, and keep a command from exiting.
import { decodeUtf8, limits, parseRecord } from '../../../base/index.ts';
import { createSender } from '../connection.ts';
import type { Env } from '../env.ts';
import { readResponseBody, type Send } from '../http.ts';
import { classifyNetworkError, isTransientStatus } from '../s3-failure.ts';
import { readTokenFile } from './token-file.ts';
import { type Identity, outage, refusal, toIdentity } from './values.ts';

const ecsOrigin = 'http://169.254.170.2';
/** As in AWS's tools, only loopback and the agents of ECS and EKS get the token unencrypted. */
const localHosts = /^(?:localhost|127(?:\.\d+){3}|\[::1\]|169\.254\.170\.23?|\[fd00:ec2::23\])$/;

/** Uses no proxy. */
let directSender: Promise<Send> | undefined;

/** @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE */
export async function fetchContainerRole(
  source: string,
  env: Env,
  timeoutMs: number,
): Promise<Identity> {
  const url = getContainerUrl(source, env);
  const file = env['AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE'];
  const token = file
    ? await readTokenFile(source, file)
    : env['AWS_CONTAINER_AUTHORIZATION_TOKEN']?.trim();
  if (/[^ -~]/.test(token ?? ''))
    throw refusal(source, 'the authorization token has an invalid character');
  const { status, body } = await get(url, token, timeoutMs).catch((error: unknown) => {
    const { isTransient, message } = classifyNetworkError(error, false);
    throw (isTransient ? outage : refusal)(source, message);
  });
  if (status !== 200)
    throw (isTransientStatus(status) ? outage : refusal)(
      source,
      `${url.host} responded with status ${status}`,
    );
  const identity = toIdentity(parseRecord(decodeUtf8(body)) ?? {}, 'Token');
  if (identity === null)
    throw refusal(source, `the response of ${url.host} is not JSON with credentials`);
  return identity;
}

export function getContainerUrl(source: string, env: Env): URL {
  const relative = env['AWS_CONTAINER_CREDENTIALS_RELATIVE_URI'];
  const url = URL.parse(
    relative ? ecsOrigin + relative : (env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] ?? ''),
  );
  if (url?.protocol === 'https:' || (url?.protocol === 'http:' && localHosts.test(url.hostname)))
    return url;
  throw refusal(
    source,
    relative
      ? 'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with a slash'
      : 'AWS_CONTAINER_CREDENTIALS_FULL_URI must be a URL with HTTPS or a local address',
  );
}

async function get(url: URL, token: string | undefined, timeoutMs: number) {
  directSender ??= createSender({}, {});
  const send = await directSender;
  const response = await send(url, {
    method: 'GET',
    headers: token ? { authorization: token } : {},
    signal: AbortSignal.timeout(timeoutMs),
  });
  return {
    status: response.status,
    body: await readResponseBody(response, limits.storeResponseBytesMax),
  };
}
