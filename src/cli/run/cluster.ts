import { setTimeout as sleep } from 'node:timers/promises';
import type { OnePlan, RegisterPlan } from '../../agent/registration/index.ts';
import type { Cluster, RunFolder, RunPlan } from '../../agent/supervisor/index.ts';
import { ClusterError } from '../../base/index.ts';
import { Complaint } from '../complaint.ts';
import { allGiven, isOn, lastGiven } from '../go-flags.ts';
import { checkedLength, whoAmI } from '../hold.ts';
import { complaining, instanceOf } from '../instance.ts';
import { variable } from '../variables.ts';
import type { VerbContext } from '../verb.ts';
import { mainPort } from './checks.ts';
import { misused } from './misused.ts';
import { lockOf } from './others.ts';
import { obeyRestarts } from './restarts.ts';

const oneLengthMs = 15_000;
const openTimeoutMs = 4000;
/** The delay between attempts to register, for example while the host name does not resolve. */
const againMs = 5000;

/**
 * Builds the part of the run plan that involves the cluster: its registration, lock and address.
 * @throws CliError
 */
export async function clusterOf(
  context: VerbContext,
  folder: RunFolder,
  times: { readonly graceMs: number; readonly stopMs: number },
): Promise<Pick<RunPlan, 'env' | 'join'> & { readonly place: string | null }> {
  const { bootUri, flags, lengthMs, uri } = context;
  const { name } = folder;
  const isOne = isOn(flags, 'one');
  const port = mainPort(flags);
  if (port === null && !isOne) {
    throw misused(
      `registering "${name}" needs a port, such as -port 8080; to supervise it on this machine only, use -local`,
    );
  }
  const registrar = await import('../../agent/registration/index.ts');
  const cluster = await context.connectOptions();
  const env = { DOOZER_URI: uri, ...(bootUri && { DOOZER_BOOT_URI: bootUri }) };
  const service = port === null ? null : await serviceOf(context, name, port);
  const place = service?.place ?? null;
  const { order } = await import('../../agent/supervisor/index.ts');
  const restart = () => order(folder, 'restart', times);
  const beside: RegisterPlan['beside'] = (client, id, over) =>
    void obeyRestarts(client, { name, id }, restart, over);
  if (!isOne) {
    if (service === null) throw new Error('a run without -one must have a port');
    return { place, join: (note) => registered({ ...service, cluster, beside, note }), env };
  }
  const plan = {
    cluster,
    beside,
    lock: lockOf(name),
    lengthMs: checkedLength(lengthMs ?? oneLengthMs),
    body: whoAmI(),
    service: service && { name, ...service },
    notes: { read: () => folder.read('lock'), write: (line: string) => folder.write('lock', line) },
  };
  const join = (note: OnePlan['note']): Cluster => {
    const one = new registrar.One({ ...plan, note });
    return { tell: one.tell, turns: one, close: one.close };
  };
  return { place, join, env };
}

/** @throws CliError if no cluster was specified and none responds at the default address. */
export async function checkCluster({
  connectOptions,
  flags,
  terminal,
}: VerbContext): Promise<void> {
  if (lastGiven(flags, 'a') ?? variable(terminal.env, 'DOOZER_URI')) return;
  const { connect } = await import('../../client/connect/index.ts');
  try {
    const client = await connect({ ...(await connectOptions()), openTimeoutMs });
    await client.close();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const way = 'set its address with -a or DOOZER_URI, or use -local';
    throw new Complaint(`Error: -one needs a cluster, but none responds on this machine; ${way}`);
  }
}

async function serviceOf(context: VerbContext, name: string, port: string) {
  const { advertisedPlace, servicePlace } = await import('../../agent/registration/index.ts');
  const given = lastGiven(context.flags, 'advertise');
  return complaining(async () => {
    const place = servicePlace(port, given !== null);
    const advertised = given === null ? place : advertisedPlace(given, place);
    const ports = allGiven(context.flags, 'port').filter((one) => one.includes('='));
    const instance = instanceOf(context, name, advertised, ports);
    return { service: name, place, advertised, instance };
  });
}

/** Keeps the program registered as one of several instances. */
function registered(plan: Omit<RegisterPlan, 'check' | 'watch'>): Cluster {
  const stop = new AbortController();
  const { signal } = stop;
  let last: Parameters<Cluster['tell']> | null = null;
  let report: Cluster['tell'] = () => undefined;
  const keep = async (): Promise<void> => {
    const { keepRegistered } = await import('../../agent/registration/index.ts');
    const watch: RegisterPlan['watch'] = (told) => {
      report = told;
      if (last !== null) told(...last);
    };
    let told = '';
    while (!signal.aborted) {
      try {
        return await keepRegistered({ ...plan, check: null, watch }, signal);
      } catch (error) {
        const { message } = error as Error;
        if (message !== told) plan.note(`${plan.service} is not registered: ${message}`);
        told = message;
        // The host name may resolve later.
        await sleep(againMs, null, { signal }).catch(() => null);
      }
    }
  };
  const kept = keep();
  return {
    tell: (...how) => {
      last = how;
      report(...how);
    },
    turns: null,
    close: () => {
      stop.abort();
      return kept;
    },
  };
}
