import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { createBridge, probeNetworkNamespace } from './servers.ts';
import { ShopDeployment } from './shop-deployment.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

/** Set in the process that runs inside the drill's network namespace. */
const insideVariable = 'DOOZER_DRILL_NETWORK';

/**
 * Supervises a sample web shop, then kills it, its supervisor and watchdog, and whole machines.
 * Each time, exactly one instance must soon run again, with its saved orders.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { rounds, seconds } = parseIntegerOptions(argv, { rounds: 5, seconds: 70 });
  const isInside = process.env[insideVariable] !== undefined;
  const via = isInside ? null : probeNetworkNamespace();
  if (Array.isArray(via)) {
    return runInside(scratch, reporter, via, ['supervised-program', ...argv], {
      [insideVariable]: '1',
    });
  }
  if (isInside) {
    exitWithParent();
    createBridge();
  } else {
    reporter.log(
      `network namespaces are unavailable, so each machine is a group of processes that are killed together: ${via}`,
    );
  }
  const deployment = await ShopDeployment.open(scratch, reporter, isInside);
  if (seconds > 0) await deployment.killProcesses(seconds);
  for (let round = 1; round <= rounds; round++) {
    if (round % 5 === 0) await deployment.loseServer(true);
    else if (round % 5 === 4) await deployment.loseStandby();
    else await deployment.loseServer(false);
  }
  await deployment.close();
}
