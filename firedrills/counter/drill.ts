import { ClusterError, connect } from '../../src/client/connect/index.ts';
import { Campaign } from '../support/campaign.ts';
import { countFaults, killLeaders } from '../support/leader-kills.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { nowMs, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const clients = 20;
const path = '/drill/counter';

/** The results that the clients received. */
class CounterTally {
  readonly sums: number[] = [];
  /** Requests that definitely had no effect. */
  refused = 0;
  unknown = 0;
  longestOutageMs = 0;
  #lastSuccessMs = nowMs();

  done(sum: number): void {
    const now = nowMs();
    this.longestOutageMs = Math.max(this.longestOutageMs, now - this.#lastSuccessMs);
    this.#lastSuccessMs = now;
    this.sums.push(sum);
  }

  failed(error: unknown): void {
    if (!(error instanceof ClusterError)) throw error;
    if (error.effect === 'none') this.refused += 1;
    else this.unknown += 1;
  }
}

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const campaign = await Campaign.bootstrap(scratch, reporter, argv, { voters: 3 });
  const tally = new CounterTally();
  const stop = new AbortController();
  const counting = Array.from({ length: clients }, () => count(campaign, tally, stop.signal));
  campaign.startClock();
  try {
    await killLeaders(campaign);
  } finally {
    stop.abort();
  }
  await Promise.all(counting);
  verify(reporter, campaign, tally, await finalCount(campaign.addresses));
}

async function count(campaign: Campaign, tally: CounterTally, stop: AbortSignal): Promise<void> {
  await using client = await connect({ addresses: campaign.addresses, openTimeoutMs: 30_000 });
  while (!stop.aborted) {
    try {
      tally.done((await client.count(path, 1)).value);
    } catch (error) {
      tally.failed(error);
    }
  }
}

async function finalCount(addresses: readonly string[]): Promise<number> {
  await using client = await connect({ addresses, openTimeoutMs: 30_000 });
  const { value } = await until('the final count', 30_000, () => client.get(path));
  return Number(new TextDecoder().decode(value.body));
}

function verify(reporter: Reporter, campaign: Campaign, tally: CounterTally, final: number): void {
  const { refused, sums, unknown } = tally;
  const duplicates = sums.length - new Set(sums).size;
  const violations: string[] = [];
  if (final < sums.length)
    violations.push(`${sums.length - final} acknowledged increments are missing`);
  if (final > sums.length + unknown) {
    violations.push(
      `the counter is ${final - sums.length - unknown} higher than the requests can explain`,
    );
  }
  if (duplicates > 0) violations.push(`${duplicates} values were returned twice`);
  reporter.row = {
    drill: 'counter',
    operations: sums.length + refused + unknown,
    faults: countFaults(campaign),
    unknown,
    violations: violations.length,
    longestOutageMs: Math.round(tally.longestOutageMs),
  };
  reporter.result(
    `${clients} clients, ${countFaults(campaign)} leaders killed: ${sums.length} succeeded, ${refused} rejected, ` +
      `${unknown} unknown; the counter is ${final}`,
  );
  if (violations.length > 0) throw new Error(violations.join('; '));
}
