import { expect, test } from 'vitest';
import { stayConnected } from '../../../src/agent/registration/index.ts';
import { ClusterError } from '../../../src/base/index.ts';
import { silentPort } from '../../client/fake-server.ts';

test("reports a failure to connect with the caller's hint", async () => {
  const { address, close } = await silentPort();
  await close();
  const stop = new AbortController();
  const addHint = (error) => new ClusterError(error.code, `${error.code}; a hint`);
  const options = { uri: `doozer:?ca=${address}`, openTimeoutMs: 50, addHint };
  const failures: unknown[] = [];
  await stayConnected(options, stop.signal, Promise.reject, (failure) => {
    failures.push(failure?.message);
    stop.abort();
  });
  expect(failures).toEqual(['ERR_UNREACHABLE; a hint']);
});
