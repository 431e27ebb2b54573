/**
 * Returns an environment for a local S3 server at `endpoint`. It prevents any credential lookup in
 * the user's files or at the instance metadata service.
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
