/**
 * An environment whose S3 is at `endpoint`, on this machine. Nothing in it lets a program look for credentials
 * elsewhere: neither in this user's files nor at an instance's metadata.
 */
export const s3Env = (
  endpoint: string,
  more: Readonly<Record<string, string | undefined>> = {},
): Readonly<Record<string, string | undefined>> => ({
  PATH: process.env['PATH'],
  HOME: '/nonexistent',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_ENDPOINT_URL: endpoint,
  AWS_ACCESS_KEY_ID: 'AKTEST',
  AWS_SECRET_ACCESS_KEY: 'SKTEST',
  ...more,
});
