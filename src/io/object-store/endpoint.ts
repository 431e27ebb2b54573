// Selects the endpoint of a service from the environment and the profile, as the AWS CLI does.
import { partition } from '@aws-sdk/core/client';
import { ClusterError, trimBlanks } from '../../base/index.ts';
import type { Env } from './env.ts';
import type { AwsProfile } from './profile.ts';

export type EndpointSettings = {
  /** `null` for AWS's own endpoint. */
  readonly endpoint: string | null;
  /** These select among AWS's own endpoints, so both are false with a configured one. */
  readonly usesFips: boolean;
  readonly usesDualStack: boolean;
};

/** @throws ERR_BAD_ARGUMENT */
export function readEndpointSettings(
  service: 's3' | 'sts',
  env: Env,
  profile: AwsProfile,
): EndpointSettings {
  const endpoint =
    env[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] ||
    env['AWS_ENDPOINT_URL'] ||
    profile[`${service}.endpoint_url`] ||
    profile['endpoint_url'];
  if (endpoint && !readSwitch('ignore_configured_endpoint_urls', env, profile))
    return { endpoint, usesFips: false, usesDualStack: false };
  return {
    endpoint: null,
    usesFips: readSwitch('use_fips_endpoint', env, profile),
    usesDualStack:
      profile[`${service}.use_dualstack_endpoint`]?.toLowerCase() === 'true' ||
      readSwitch('use_dualstack_endpoint', env, profile),
  };
}

/** The AWS CLI reads a value such as `1` as false, which is unlikely to be meant. */
function readSwitch(name: string, env: Env, profile: AwsProfile): boolean {
  const variable = `AWS_${name.toUpperCase()}`;
  const given = trimBlanks(env[variable] ?? '');
  const value = given || profile[name] || 'false';
  if (/^(?:true|false)$/i.test(value)) return value.toLowerCase() === 'true';
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Invalid value ${JSON.stringify(value)} of ${given ? variable : `the profile's ${name}`}: use true or false`,
  );
}

/** @throws ERR_BAD_ARGUMENT if AWS can have no such endpoint. */
export function checkAwsRegion({ usesFips }: EndpointSettings, region: string): void {
  if (!/^[\w-]+$/.test(region))
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Invalid region ${JSON.stringify(region)} in AWS_REGION or the profile: use a name such as eu-west-1`,
    );
  if (usesFips && partition(region).name === 'aws-cn')
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `The region ${region} has no FIPS endpoint: set AWS_USE_FIPS_ENDPOINT=false`,
    );
}

export function formatS3Endpoint(settings: EndpointSettings, region: string): string {
  const { endpoint, usesDualStack, usesFips } = settings;
  const service = `s3${usesFips ? '-fips' : ''}${usesDualStack ? '.dualstack' : ''}`;
  return endpoint ?? `https://${service}.${region}.${partition(region).dnsSuffix}`;
}
