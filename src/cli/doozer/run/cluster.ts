import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { RegisterPlan } from '../../../agent/registration/index.ts';
import type {
  ClusterListener,
  ReportedHealth,
  RunCluster,
  RunDirectory,
  RunPlan,
} from '../../../agent/supervisor/index.ts';
import { ClusterError } from '../../../base/index.ts';
import { readEnvVariable } from '../../../client/discovery/index.ts';
import type { Registration } from '../../../client/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { describeThisProcess, validateLeaseLength } from '../lock/hold.ts';
import { parseInstanceOptions, withUsageErrors } from '../register/instance.ts';
import { mainPort } from './checks.ts';
import type { RunContext } from './options.ts';
import { handleRestartRequests, isRestartDenied } from './restarts.ts';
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
  context: RunContext,
  runDirectory: RunDirectory,
  times: { readonly graceMs: number; readonly stopMs: number },
): Promise<Pick<RunPlan, 'env' | 'connectToCluster'> & { readonly serviceAddress: string | null }> {
  const { bootUri, options, leaseLengthMs, uri } = context;
  const { name } = runDirectory;
  const port = mainPort(options);
  if (port === null && !options.one) {
    throw runUsageError(
      `registering "${name}" needs a port, such as --port 8080; to supervise it on this machine only, use --local`,
    );
  }
  const registrar = await import('../../../agent/registration/index.ts');
  const cluster = { ...(await context.connectOptions()), addHint: context.addHint };
  const env = { DOOZER_URI: uri, ...(bootUri && { DOOZER_BOOT_URI: bootUri }) };
  const service = port === null ? null : await parseService(context, name, port);
  const serviceAddress = service?.checkAddress ?? null;
  const { sendOrder } = await import('../../../agent/supervisor/index.ts');
  const restart = () => sendOrder(runDirectory, 'restart', times);
  let isWarned = false;
  const followRestarts =
    (log: (line: string) => void): NonNullable<RegisterPlan['onRegistered']> =>
    (client, id, over) => {
      void handleRestartRequests(client, { name, id }, restart, over);
      if (isWarned) return;
      void isRestartDenied(client, { name, id }, over).then((isDenied) => {
        isWarned = isDenied;
        if (isDenied)
          log(
            `this account may not write /run/${name}, so "doozer run --restart" and the restarts of --env-from cannot be coordinated between machines; give it --write /run/${name}`,
          );
      });
    };
  if (!options.one) {
    if (service === null) throw new Error('a run without --one must have a port');
    return {
      serviceAddress,
      connectToCluster: ({ log }) =>
        startRegistration({ ...service, cluster, onRegistered: followRestarts(log), log }),
      env,
    };
  }
  const plan = {
    cluster,
    name,
    lengthMs: validateLeaseLength(leaseLengthMs ?? singletonLeaseMs),
    lockFileBody: describeThisProcess(),
    service: service && { name, ...service },
    localRecord: {
      read: () => runDirectory.readFirstLine('lock'),
      write: (line: string) => runDirectory.writeFirstLine('lock', line),
    },
  };
  const connectToCluster = (listener: ClusterListener): RunCluster => {
    const lock = new registrar.SingletonLock({
      ...plan,
      ...listener,
      onAcquired: followRestarts(listener.log),
    });
    return { reportHealth: lock.reportHealth, lock, close: lock.close };
  };
  return { serviceAddress, connectToCluster, env };
}

/** @throws CliError if no cluster was specified and none responds at the default address. */
export async function checkCluster({
  connectOptions,
  options,
  terminal,
}: RunContext): Promise<void> {
  if (options.address ?? readEnvVariable(terminal.env, 'DOOZER_URI')) return;
  const { connect } = await import('../../../client/connect/index.ts');
  try {
    const client = await connect({ ...(await connectOptions()), openTimeoutMs });
    await client.close();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const hint = 'set its address with --address or DOOZER_URI, or use --local';
    throw new CliError(`Error: --one needs a cluster, but none responds on this machine; ${hint}`);
  }
}

async function parseService(context: RunContext, name: string, port: string) {
  const { parseInstanceAddresses } = await import('../../../agent/registration/index.ts');
  const given = context.options.advertise;
  return withUsageErrors(async () => {
    const { advertisedAddress, checkAddress } = parseInstanceAddresses(port, given);
    const ports = context.options.port.filter((one) => one.includes('='));
    const instance = parseInstanceOptions(context, name, advertisedAddress, ports);
    return { service: name, checkAddress, advertisedAddress, instance };
  });
}

/** Keeps the program registered as one of several instances. */
function startRegistration(plan: Omit<RegisterPlan, 'check' | 'watchHealth'>): RunCluster {
  const stop = new AbortController();
  const { signal } = stop;
  let last: ReportedHealth | null = null;
  let report: Registration['report'] = () => undefined;
  const keep = async (): Promise<void> => {
    const { keepRegistered } = await import('../../../agent/registration/index.ts');
    const watchHealth: RegisterPlan['watchHealth'] = (given) => {
      report = given;
      if (last !== null) report(last.state, last.reason, last);
    };
    let lastLoggedMessage = '';
    while (!signal.aborted) {
      try {
        return await keepRegistered({ ...plan, check: null, watchHealth }, signal);
      } catch (error) {
        const { message } = error as Error;
        if (message !== lastLoggedMessage)
          plan.log(`${plan.service} is not registered: ${message}`);
        lastLoggedMessage = message;
        // The host name may resolve later.
        await sleep(retryDelayMs, null, { signal }).catch(() => null);
      }
    }
  };
  const kept = keep();
  return {
    reportHealth: (health) => {
      if (health === null || isDeepStrictEqual(health, last)) return;
      last = health;
      report(health.state, health.reason, health);
    },
    lock: null,
    close: () => {
      stop.abort();
      return kept;
    },
  };
}
