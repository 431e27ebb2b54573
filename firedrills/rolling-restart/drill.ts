import { DrillCluster } from '../support/cluster.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { Backend } from '../support/services/backend.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { HttpLoad } from '../support/services/http-load.ts';
import { expect, pause } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const clients = 20;
const knownWithinMs = 20_000;

/**
 * Restarts three servers one at a time, first gracefully and then by force, while clients send
 * requests through a gateway.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { seconds } = parseIntegerOptions(argv, { seconds: 1 });
  const cluster = await DrillCluster.plan(scratch, 1);
  cluster.start(0);
  await cluster.waitUntilReady(0);
  const uri = `doozer:?ca=${cluster.address(0)}`;
  const backends = (await freePorts(3)).map((port) => new Backend(port));
  for (const backend of backends) {
    await backend.start();
    backend.register(scratch, uri, 'web', '10s');
  }
  const all = backends.map(({ address }) => address);
  const gateway = await DrillGateway.open(scratch, uri);
  await gateway.waitForInstances('web', all, knownWithinMs);

  const requests = new HttpLoad([gateway.http], 'web', clients);
  for (const backend of backends) {
    await backend.deregister();
    await backend.stop();
    reporter.log(`${backend.address} deregistered and finished its requests`);
    await pause(seconds * 1000);
    await backend.start();
    backend.register(scratch, uri, 'web', '10s');
    await gateway.waitForInstances('web', all, knownWithinMs);
  }
  for (const backend of backends) {
    await backend.kill();
    reporter.log(`${backend.address} was killed`);
    await pause(seconds * 1000);
    await backend.start();
    // Kill the next server only after this one receives traffic again.
    await backend.waitForRequest();
  }
  await requests.end();
  const { count, failures, longestMs } = requests;
  reporter.result(
    `each of 3 servers restarted twice: ${failures.length} of ${count} requests failed, the longest took ${longestMs} ms`,
  );
  expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
}
