import { expect, it } from 'vitest';
import { waitForRun } from '../../../src/cli/doozer/watch/run-limit.ts';
import { startChild } from '../../../src/cli/kit/process/child.ts';
import { isRunning } from '../../agent/supervisor/runs.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { startProgram } from '../program.ts';
import { useRealNode } from '../real-node.ts';

const { address, client, run } = useRealNode();

it('reports a run that takes long, and lets it continue', async () => {
  const child = await startChild(['sleep', '1000'], process.env, 'ignore');
  const notices: string[] = [];
  const limit = { timeoutMs: null, graceMs: 0, noticeAfterMs: 1 };
  const ended = waitForRun(child, limit, (line) => notices.push(line));
  await until(() => notices.length > 0, 'the notice');
  child.sendSignal('SIGHUP');
  expect(await ended).toBe(129);
  expect(notices).toEqual([expect.stringContaining('later changes wait for it; --run-timeout')]);
});

it('ends a hanging run with its descendants after --run-timeout, and runs the next', async () => {
  await withEnoughTime(500, async (ms) => {
    const script = `[ "$DOOZER_WATCH_EVENT" = initial ] || exec echo next; trap '' TERM; sleep 1000 & echo $!; wait`;
    const options = ['--initial', '--run-timeout', `${ms}ms`, '--grace', '50ms'];
    const { said } = startProgram(['doozer', 'watch', '/a', ...options, '--', 'sh', '-c', script], {
      env: { DOOZER_URI: address() },
    });
    await until(() => said.errors !== '', 'the timeout');
    expect(said.errors).toMatch(
      /sh for .* is still running after --run-timeout .*; terminating it/,
    );
    await client().set('/a', '');
    await until(() => said.output.includes('next') || /\n.+\n/.test(said.errors), 'the next run');
    expect(said.output).toMatch(/^\d+\nnext\n$/);
    expect.soft(isRunning(Number.parseInt(said.output, 10))).toBe(false);
  });
});

it.each([
  ['watch /a --run-timeout 1s', '--run-timeout needs a program'],
  ['watch /a --run-timeout 0 -- reload', '"0" for --run-timeout'],
  ['watch /a --grace 1s -- reload', '--grace needs --run-timeout'],
  ['watch /a --run-timeout 1s --grace 2h -- reload', '--grace must be from 0 to 1 h'],
])('rejects "%s"', async (line, message) => {
  expect(await run(line)).toMatchObject({ status: 127, errors: expect.stringContaining(message) });
});
