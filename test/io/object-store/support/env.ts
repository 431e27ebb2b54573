import { onTestFinished, vi } from 'vitest';

/** Sets variables of this process until the test ends. AWS's library reads no other environment. */
function useEnv(env: Readonly<Record<string, string | undefined>>): void {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** Points this process at a local S3 server, and hides the user's own files. */
export function useS3Env(endpoint: string, more: Readonly<Record<string, string>> = {}): void {
  vi.unstubAllEnvs();
  useEnv({
    HOME: '/nonexistent',
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: 'AKTEST',
    AWS_SECRET_ACCESS_KEY: 'SKTEST',
    ...more,
  });
}
