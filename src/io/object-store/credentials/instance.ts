// Gets the credentials of the instance's role from the metadata service, with the SDK's provider.
import { setTimeout as pause } from 'node:timers/promises';
import { fromInstanceMetadataSource } from '@smithy/credential-provider-imds';
import { errorMessage } from '../../../base/index.ts';
import type { Env } from '../env.ts';
import { isTransientStatus } from '../s3-failure.ts';
import { type Identity, outage } from './values.ts';

/**
 * Returns `null` if the metadata service is disabled, or says that the instance has no role. Unless
 * `isExpected`, no response means that the machine has no such service.
 *
 * @throws ERR_STORE_UNREACHABLE
 */
export async function fetchInstanceRole(
  source: string,
  env: Env,
  isExpected: boolean,
  timeoutMs: number,
): Promise<Identity | null> {
  if ((env['AWS_EC2_METADATA_DISABLED'] || 'false').toLowerCase() !== 'false') return null;
  try {
    return await withDeadline(fromInstanceMetadataSource()(), timeoutMs);
  } catch (error) {
    const status = error instanceof Error ? Reflect.get(error, 'statusCode') : undefined;
    if (typeof status !== 'number') {
      if (isExpected) throw outage(source, describe(error));
      return null;
    }
    // The SDK continues without a session token if that request fails, and then gets 401.
    if (status === 401 || isTransientStatus(status))
      throw outage(source, `the metadata service responded with status ${status}`);
    return null;
  }
}

/** The error of a JSON parser quotes its input, which contains the secret. */
const describe = (error: unknown): string =>
  error instanceof SyntaxError ? 'the response is not JSON' : errorMessage(error);

/** The SDK's timeouts do not cover a response that arrives slowly. */
async function withDeadline(request: Promise<Identity>, timeoutMs: number): Promise<Identity> {
  const timer = new AbortController();
  const found = await Promise.race([request, pause(timeoutMs, null, timer)]).finally(() =>
    timer.abort(),
  );
  if (found === null) throw new Error(`no response within ${timeoutMs / 1000} s`);
  return found;
}
