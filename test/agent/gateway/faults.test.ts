// Drives the gateway's table with every pair of faults, at seeded times, and checks at each second that
// a request reaches only its own service, that healthy services keep serving, and that the log is true.
import assert from 'node:assert/strict';
import { expect, test } from 'vitest';
import { createPrng } from '../../../src/base/index.ts';
import { scale } from '../../support/scale.ts';
import { Deployment, Program } from './support/deployment.ts';

const weekMs = 7 * 86_400_000;
const seed = Number(process.env['RANDOM_SEED'] ?? 1);

/** Changes properties, and returns a function that changes them back. */
function change(targets, properties) {
  const before = targets.map((one) => [one, Object.keys(properties).map((key) => [key, one[key]])]);
  for (const one of targets) Object.assign(one, properties);
  return () => before.map(([one, entries]) => Object.assign(one, Object.fromEntries(entries)));
}

function cutOff(site, reason) {
  const key = {};
  site.outages.set(key, reason);
  return () => site.outages.delete(key);
}

function addPayroll(site, address, machine) {
  const payroll = Object.assign(new Program('payroll', `p${site.programs.length}`, 0), {
    address,
    machine,
  });
  site.programs.unshift(payroll);
  return () => Object.assign(payroll, { isUp: false });
}

const both =
  (...ends) =>
  () =>
    ends.map((end) => end());

function restartGateway(site, clockErrorMs) {
  site.isClockAhead ||= clockErrorMs > 0;
  site.startGateway(site.saveTable(), clockErrorMs);
}

/** Each starts a fault that may involve `victim`, and returns the function that ends it, if any. */
// biome-ignore format: one table row per line.
const faults = {
  'a machine loses power': (_, victim) => change([victim], { isUp: false }),
  'a machine is paused': (_, victim) => change([victim], { isPaused: true }),
  'a machine gets another address': (site, victim) => void change([victim], { address: `10.0.1.${site.clock.now() % 199}:80` }),
  "a new machine gets a dead one's address": (site, victim) => both(change([victim], { isUp: false }), addPayroll(site, victim.address, `new${site.programs.length}`)),
  'another program takes a port': (site, victim) => addPayroll(site, victim.address, victim.machine),
  'the checks of a program fail': (_, victim) => change([victim], { isHealthy: false }),
  'one registrar is cut off': (_, victim) => change([victim], { hasRegistrarLink: false }),
  'all registrars are cut off': (site) => change(site.programs, { hasRegistrarLink: false }),
  'the link to an instance is silent': (_, victim) => change([victim], { hasGatewayLink: false }),
  'the gateway is cut off': (site) => cutOff(site, 'timed out'),
  'the cluster is down': (site) => both(change([site], { isClusterUp: false }), cutOff(site, 'connection refused')),
  "a rollback takes back the registrars' secret": (site) => {
    site.replaceCluster({ epoch: `${site.cluster.epoch}1` }, (path) => path.startsWith('/route/'));
    return change(site.programs, { hasRegistrarLink: false });
  },
  "a rollback takes back the gateway's secret": (site) => {
    site.replaceCluster({ epoch: `${site.cluster.epoch}2` }, () => true);
    return cutOff(site, 'access denied');
  },
  'the cluster is founded again': (site) => site.replaceCluster({ id: `${site.cluster.id}X` }, () => false),
  'the gateway restarts': (site) => restartGateway(site, 0),
  'the gateway restarts with its clock ahead': (site) => restartGateway(site, weekMs),
  'the gateway restarts with its clock behind': (site) => restartGateway(site, -weekMs),
};

/** The facts about a run that decide what the gateway can know. */
class Observer {
  /** The programs whose registrations the gateway has seen at their current addresses. */
  #known = new Map();
  /** The programs that the gateway cannot be expected to use while their registrars are away. */
  #givenUp = new Set();
  /** The programs that were registered or could be held when the gateway last followed the cluster. */
  #wasUsable = new Set();
  #outageSeconds = 0;

  check(site) {
    const { table } = site;
    this.#outageSeconds = site.outage === this.lastOutage ? this.#outageSeconds + 1 : 0;
    this.lastOutage = site.outage;
    for (const program of site.programs) this.#track(site, program);
    if (!table.isLoaded) return;
    assert(
      site.outage !== null || table.retainedCount <= site.seenExpired.size,
      'only an instance that was seen to expire is held',
    );
    for (const service of ['web', 'api', 'shop', 'payroll']) this.#checkService(site, service);
    assert.equal(table.findRoute('shop.example', '/')?.service, 'web', 'the route works');
    if (site.outage !== null && this.#outageSeconds > 12 && site.lines.length > 0) {
      const last = site.lines.findLast((line) => line.includes('not responding'));
      assert(last?.includes(site.outage), 'the log has the current cause');
    }
  }

  #track(site, program) {
    const { address, hasRegistrarLink, isPaused, isUp } = program;
    const isReporting = isUp && !isPaused && hasRegistrarLink && site.outage === null;
    if (isReporting) {
      this.#known.set(program, address);
      this.#givenUp.delete(program);
    }
    if (site.outage === null)
      this.#wasUsable[
        site.files.has(program.path) || site.seenExpired.has(program.path) ? 'add' : 'delete'
      ](program);
    const rivals = site.programs.filter((one) => one !== program && one.address === address);
    if (
      site.reach(address) !== program ||
      (!isReporting && (rivals.length > 0 || site.isClockAhead))
    )
      this.#givenUp.add(program);
  }

  #checkService(site, service) {
    const endpoints = site.table.endpoints(service) ?? [];
    const addresses = [...endpoints, ...(site.table.usableEndpoints(service, null) ?? [])].map(
      ({ address }) => address,
    );
    for (const address of addresses) {
      const responder = site.reach(address);
      // No gateway can know of a program that has not registered, or that shares a machine with a
      // registration that still says "passing".
      const isVisible = this.#known.get(responder) === address && !this.#isMasked(site, responder);
      if (isVisible) assert.equal(responder.service, service, `${address} serves ${service}`);
    }
    const healthy = site.programs.filter(
      (one) =>
        one.service === service &&
        this.#known.get(one) === one.address &&
        !this.#givenUp.has(one) &&
        this.#wasUsable.has(one) &&
        (!one.extra.single || site.files.has(one.path)),
    );
    const isReplaced = site.programs.some(
      (one) => one.service === service && !healthy.includes(one),
    );
    if (healthy.length > 0 && !(isReplaced && healthy.every((one) => !one.hasRegistrarLink)))
      assert(
        healthy.some(({ address }) => addresses.includes(address)),
        `${service} keeps serving`,
      );
    if (service === 'shop' && site.outage === null && !site.files.has('/service/shop/one'))
      assert.deepEqual(addresses, [], 'a singleton is never held');
  }

  #isMasked(site, responder) {
    const isSilent = (one) => !one.isUp || one.isPaused || !one.hasRegistrarLink;
    return site.programs.some(
      (one) =>
        one !== responder &&
        one.machine === responder.machine &&
        (site.outage !== null || (isSilent(one) && site.files.has(one.path))),
    );
  }
}

async function run(names, prng) {
  const site = new Deployment();
  const observer = new Observer();
  const victims = [...site.programs];
  const sharedVictim = victims[prng.below(victims.length)];
  const plans = names.map((name) => {
    const victim = prng.below(3) > 0 ? sharedVictim : victims[prng.below(victims.length)];
    return { name, victim, start: 30 + prng.below(25), end: null };
  });
  plans.sort((a, b) => a.start - b.start);
  let second = 0;
  try {
    for (; second < 130; second++) {
      for (const plan of plans.filter(({ start }) => start === second)) {
        plan.end = faults[plan.name](site, plan.victim);
      }
      if (second === 100) for (const { end } of plans.toReversed()) end?.();
      await site.step();
      observer.check(site);
      if (site.table.retainedCount > 0)
        assert.match(site.lines.join(), /lost its last registration/);
    }
    expectRecovery(site);
  } catch (error) {
    const schedule = plans.map(({ name, start, victim }) => `${start}: ${name} (${victim.id})`);
    throw new Error(`At second ${second} of [${schedule.join('; ')}]: ${error.message}`);
  } finally {
    site.stop();
  }
}

function expectRecovery({ files, lines, programs, table }) {
  for (const service of ['web', 'api', 'shop']) {
    const expected = programs.filter((one) => one.service === service);
    expect(table.endpoints(service)?.map(({ address }) => address)).toEqual(
      expected.map(({ address }) => address),
    );
  }
  expect(table.retainedCount).toBe(0);
  if (!files.has('/route/shop.example')) expect(lines.join()).toContain('| doozer import /');
}

const names = Object.keys(faults);

test.each(names)('keeps its promises if %s, with each other fault', async (first) => {
  const prng = createPrng(seed * 100 + names.indexOf(first));
  for (let round = 0; round < scale(20, 1, 1); round++)
    for (const second of names.slice(names.indexOf(first))) await run([first, second], prng);
});
