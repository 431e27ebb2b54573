import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../src/base/index.ts';
import { connect } from '../../../../src/client/connect/index.ts';
import { systemClock } from '../../../../src/io/system/index.ts';
import { attach } from '../../../../src/server/lifecycle/join/attach.ts';
import { withEnoughTime } from '../../../support/enough-time.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';

const plan = {
  nodeId: nodeId('AAAAAAAAAAAAAAAA'),
  lineage: null,
  listAddresses: () => ['127.0.0.1:1'],
  isDataDirectoryReverted: () => false,
};
const createDeps = (lines: string[], clock = systemClock()) =>
  ({
    env: { clock, connect },
    options: { clusterName: 'test', secrets: { rw: '' } },
    address: '127.0.0.1:2',
    logger: lineLogger(lines),
  }) as never;

describe('attach()', () => {
  it('retries until the timeout, logs at most once, and reports the last error', async () => {
    await withEnoughTime(300, async (ms) => {
      const lines: string[] = [];
      const { signal } = new AbortController();
      await expect(
        attach(createDeps(lines), { ...plan, retryForMs: ms }, signal),
      ).rejects.toMatchObject({
        code: 'ERR_UNREACHABLE',
        message: `Cannot attach to cluster "test" through 127.0.0.1:1 within ${ms / 1000} s: Cannot reach 127.0.0.1:1: connection refused`,
      });
      expect(lines.length).toBeLessThanOrEqual(1);
    });
  });

  it('stops when aborted, without waiting for a timer', async () => {
    const stop = new AbortController();
    const planWithoutTimeout = { ...plan, retryForMs: Number.POSITIVE_INFINITY };
    const attached = attach(createDeps([], new FakeClock()), planWithoutTimeout, stop.signal);
    stop.abort();
    await expect(attached).rejects.toThrow();
  });
});
