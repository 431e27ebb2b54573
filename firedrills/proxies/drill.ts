import { DrillCluster } from '../support/cluster.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { HttpLoad } from '../support/services/http-load.ts';
import { expect, pause, until } from '../support/wait.ts';
import { Fleet, type FleetInstance } from './fleet.ts';
import { type Follower, Observer, type Setup } from './follower.ts';
import { startHaproxy } from './haproxy.ts';
import { startNginx } from './nginx.ts';
import { startPrometheus } from './prometheus.ts';
import { readTraefikTags, startTraefik } from './traefik.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'concurrent',
  timeoutMs: standardTimeoutMs,
};

const instanceCount = 30;
const betweenRestartsMs = 100;
/** The time that requests in flight get after every follower has dropped an instance. */
const inFlightMs = 500;

/** Each function starts one program from its recipe. */
const programs: readonly ((setup: Setup) => Promise<readonly Follower[]>)[] = [
  startTraefik,
  startPrometheus,
  startHaproxy,
  startNginx,
];

/** Runs proxies and monitors through a rolling restart of a service and an outage of the cluster. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { batch, seconds } = parseIntegerOptions(argv, { batch: instanceCount, seconds: 2 });
  const cluster = await DrillCluster.plan(scratch, 1);
  const node = cluster.start(0);
  await cluster.waitUntilReady(0);
  const gateway = await DrillGateway.open(scratch, `doozer:?ca=${cluster.address(0)}`);
  const fleet = await Fleet.open(scratch, cluster.address(0), readTraefikTags());
  const old = await Promise.all(Array.from({ length: instanceCount }, () => fleet.add()));

  const { admin, dnsPort } = gateway;
  const setup = { scratch, node: cluster.address(0), admin, dnsPort, instancePort: fleet.port };
  const followers = (await Promise.all(programs.map((start) => start(setup)))).flat();
  const retired = new Set<string>();
  const observers = followers.map((follower) => new Observer(follower, retired));
  scratch.atEnd(async () => {
    for (const observer of observers) observer.stop();
  });
  const waitForAll = (instances: readonly FleetInstance[]) =>
    Promise.all(observers.map((each) => each.waitFor(instances.map(({ address }) => address))));
  await waitForAll(old);
  reporter.log(`${followers.map(({ name }) => name).join(', ')}: ${instanceCount} instances each`);
  const loads = new Map<Follower, HttpLoad>();
  for (const each of followers) {
    if (each.proxy !== undefined) loads.set(each, new HttpLoad([each.proxy], 'web', 4));
  }
  scratch.atEnd(async () => void (await Promise.all([...loads.values()].map((l) => l.end()))));

  const dropMs = observers.map(() => 0);
  const replace = async (instance: FleetInstance, position: number): Promise<FleetInstance> => {
    await pause(position * betweenRestartsMs);
    const replacement = await fleet.add();
    retired.add(instance.address);
    await instance.registration.close();
    const times = await Promise.all(observers.map((each) => each.waitForDrop(instance.address)));
    for (const [i, ms] of times.entries()) dropMs[i] = Math.max(dropMs[i] ?? 0, ms);
    await pause(inFlightMs);
    await instance.stop();
    return replacement;
  };
  const current: FleetInstance[] = [];
  for (let i = 0; i < instanceCount; i += batch) {
    current.push(...(await Promise.all(old.slice(i, i + batch).map(replace))));
  }
  await waitForAll(current);
  reporter.log('every instance was replaced');

  await node.kill();
  await gateway.stop();
  await gateway.start();
  reporter.log('the cluster is down, and the gateway has restarted from its saved table');
  const before = new Map(fleet.requests);
  const isServing = ({ address }: FleetInstance) =>
    loads.size === 0 || fleet.requests.get(address) !== before.get(address);
  await pause(seconds * 1000);
  await until('every instance to get a request', 30_000, () => current.every(isServing) || null);
  await waitForAll(current);

  for (const [i, { flaps, follower }] of observers.entries()) {
    const { name, verify } = follower;
    const load = loads.get(follower);
    await load?.end();
    const failures = load?.failures ?? [];
    expect(failures.length === 0, `no request through ${name} fails: ${failures.join('; ')}`);
    expect(flaps.length === 0, `${name} does not flap: ${flaps.join('; ')}`);
    const results = [`no flapping, instances dropped within ${dropMs[i]} ms`];
    if (load !== undefined)
      results.push(`none of ${load.count} requests failed, the slowest took ${load.longestMs} ms`);
    if (verify !== undefined) results.push(await verify());
    reporter.result(`${name}: ${results.join(', ')}`);
  }
}
