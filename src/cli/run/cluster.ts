import { setTimeout as sleep } from 'node:timers/promises';
import type { RegisterPlan, SingletonLockOptions } from '../../agent/registration/index.ts';
import type { RunCluster, RunDirectory, RunPlan } from '../../agent/supervisor/index.ts';
import { ClusterError } from '../../base/index.ts';
import { allGiven, isFlagOn, lastGiven } from '../arguments/flags.ts';
import { parseInstanceFlags, withUsageErrors } from '../arguments/instance.ts';
import { readEnvVariable } from '../arguments/variables.ts';
import { CliError } from '../output/cli-error.ts';
import { describeThisProcess, validateLeaseLength } from '../process/hold.ts';
import type { CommandContext } from '../subcommand.ts';
import { mainPort } from './checks.ts';
import { runLockPath } from './cluster-state.ts';
import { handleRestartRequests } from './restarts.ts';
import { runUsageError } from './usage-error.ts';

const singletonLeaseMs = 15_000;
const openTimeoutMs = 4000;
/** The delay between attempts to register, for example while the host name does not resolve. */
const retryDelayMs = 5000;

/**
 * Builds the part of the run plan that involves the cluster: its registration, lock and address.
 * @throws CliError
 */
export async function createClusterPlan(
  context: CommandContext,
  runDirectory: RunDirectory,
  times: { readonly graceMs: number; readonly stopMs: number },
): Promise<Pick<RunPlan, 'env' | 'join'> & { readonly place: string | null }> {
  const { bootUri, flags, lengthMs, uri } = context;
  const { name } = runDirectory;
  const isSingleton = isFlagOn(flags, 'one');
  const port = mainPort(flags);
  if (port === null && !isSingleton) {
    throw runUsageError(
      `registering "${name}" needs a port, such as --port 8080; to supervise it on this machine only, use --local`,
    );
  }
  const registrar = await import('../../agent/registration/index.ts');
  const cluster = await context.connectOptions();
  const env = { DOOZER_URI: uri, ...(bootUri && { DOOZER_BOOT_URI: bootUri }) };
  const service = port === null ? null : await parseService(context, name, port);
  const place = service?.place ?? null;
  const { sendOrder } = await import('../../agent/supervisor/index.ts');
  const restart = () => sendOrder(runDirectory, 'restart', times);
  const beside: RegisterPlan['beside'] = (client, id, over) =>
    void handleRestartRequests(client, { name, id }, restart, over);
  if (!isSingleton) {
    if (service === null) throw new Error('a run without --one must have a port');
    return { place, join: (note) => startRegistration({ ...service, cluster, beside, note }), env };
  }
  const plan = {
    cluster,
    beside,
    lock: runLockPath(name),
    lengthMs: validateLeaseLength(lengthMs ?? singletonLeaseMs),
    body: describeThisProcess(),
    service: service && { name, ...service },
    notes: {
      read: () => runDirectory.read('lock'),
      write: (line: string) => runDirectory.write('lock', line),
    },
  };
  const join = (note: SingletonLockOptions['note']): RunCluster => {
    const one = new registrar.SingletonLock({ ...plan, note });
    return { tell: one.tell, turns: one, close: one.close };
  };
  return { place, join, env };
}

/** @throws CliError if no cluster was specified and none responds at the default address. */
export async function checkCluster({
  connectOptions,
  flags,
  terminal,
}: CommandContext): Promise<void> {
  if (lastGiven(flags, 'a') ?? readEnvVariable(terminal.env, 'DOOZER_URI')) return;
  const { connect } = await import('../../client/connect/index.ts');
  try {
    const client = await connect({ ...(await connectOptions()), openTimeoutMs });
    await client.close();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const hint = 'set its address with --address or DOOZER_URI, or use --local';
    throw new CliError(`Error: --one needs a cluster, but none responds on this machine; ${hint}`);
  }
}

async function parseService(context: CommandContext, name: string, port: string) {
  const { parseAdvertisedAddress, parseServiceAddress } = await import(
    '../../agent/registration/index.ts'
  );
  const given = lastGiven(context.flags, 'advertise');
  return withUsageErrors(async () => {
    const place = parseServiceAddress(port, given !== null);
    const advertised = given === null ? place : parseAdvertisedAddress(given, place);
    const ports = allGiven(context.flags, 'port').filter((one) => one.includes('='));
    const instance = parseInstanceFlags(context, name, advertised, ports);
    return { service: name, place, advertised, instance };
  });
}

/** Keeps the program registered as one of several instances. */
function startRegistration(plan: Omit<RegisterPlan, 'check' | 'watch'>): RunCluster {
  const stop = new AbortController();
  const { signal } = stop;
  let last: Parameters<RunCluster['tell']> | null = null;
  let report: RunCluster['tell'] = () => undefined;
  const keep = async (): Promise<void> => {
    const { keepRegistered } = await import('../../agent/registration/index.ts');
    const watch: RegisterPlan['watch'] = (lastMessage) => {
      report = lastMessage;
      if (last !== null) lastMessage(...last);
    };
    let lastLoggedMessage = '';
    while (!signal.aborted) {
      try {
        return await keepRegistered({ ...plan, check: null, watch }, signal);
      } catch (error) {
        const { message } = error as Error;
        if (message !== lastLoggedMessage)
          plan.note(`${plan.service} is not registered: ${message}`);
        lastLoggedMessage = message;
        // The host name may resolve later.
        await sleep(retryDelayMs, null, { signal }).catch(() => null);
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
