// @slow
import { afterAll, expect, test } from 'vitest';
import { z } from 'zod';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { until } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterAll(() => nodes.end());

test('status and the metrics count a rejected configuration until it is repaired', async () => {
  const { address } = await nodes.start('0');
  const client = await nodes.clientWith({ addresses: [address] });
  const run = async (...args) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}` });
    return { status: await doozer(args, terminal), output: terminal.output };
  };
  const waitForMetric = (count) =>
    until(async () =>
      (await (await fetch(`http://${address}/metrics`)).text()).includes(
        `\ndoozer_config_rejections ${count}\n`,
      ),
    );
  await client.set('/shop/workers', '4');
  await client.config('/shop', z.object({ workers: z.number() }), { onError: () => {} });

  await client.set('/shop/workers', 'four');
  await waitForMetric(1);
  const rejected = await run('status');
  expect(JSON.parse((await run('--json', 'status')).output).configRejections).toBe(1);

  await client.set('/shop/workers', '5');
  await waitForMetric(0);
  const repaired = await run('status');
  expect(rejected.output).toContain(
    '\nconfig       rejected by 1 program; run "doozer config status"\n',
  );
  expect(repaired.output).not.toContain('doozer config');
  expect(rejected.output.split('\n')[0]).toBe(repaired.output.split('\n')[0]);
  expect(rejected.status).toBe(repaired.status);
});
