import { type ClusterError, errorMessage } from '../../base/index.ts';
import type { Client, InstanceOptions, Registration } from '../../client/index.ts';
import { onAbort } from '../../io/async/index.ts';
import { followOwnAddress } from '../../io/system/index.ts';
import { reachabilityWarning, resolveAddress } from './address.ts';
import { monitorHealth, type ScheduledCheck } from './monitor-health.ts';
import { type ClusterOptions, stayConnected } from './stay-connected.ts';

/** Options for registering a service on its behalf, from a separate process. */
export type RegisterPlan = {
  readonly cluster: ClusterOptions;
  readonly service: string;
  /** The instance's other attributes. */
  readonly instance: Omit<InstanceOptions, 'address' | 'state' | 'reason'>;
  /** The HOST:PORT to check. */
  readonly checkAddress: string;
  /** The HOST:PORT at which clients reach the service. */
  readonly advertisedAddress: string;
  readonly check: ScheduledCheck | null;
  /**
   * Set if the caller checks the service itself. Receives the function through which to report its
   * state.
   */
  readonly watchHealth?: (report: Registration['report']) => void;
  /** Called after each registration. The signal aborts when that registration ends. */
  readonly onRegistered?: (client: Client, id: string, connectionSignal: AbortSignal) => void;
  /** Logs a message for each state change. */
  readonly log: (line: string) => void;
};

/**
 * Checks a service and keeps it registered with its current state, across cluster outages. When
 * `signal` aborts, marks the instance as draining and deregisters it.
 *
 * @throws only before the first registration: Error if an address does not resolve, and, without
 * `watchHealth`, ClusterError for a permanent rejection.
 */
export async function keepRegistered(plan: RegisterPlan, signal: AbortSignal): Promise<void> {
  const { check, cluster, instance, log, service } = plan;
  const getAdvertised = followOwnAddress(plan.advertisedAddress);
  const getChecked = followOwnAddress(plan.checkAddress);
  let current: Pick<InstanceOptions, 'address' | 'state' | 'reason' | 'portTaken'> = {
    address: await resolveAddress(getAdvertised()),
  };
  let checkAddress = await resolveAddress(getChecked());
  const explanation = reachabilityWarning(current.address);
  if (explanation !== null) log(explanation);
  let registration: Registration | null = null;
  let wasRegistered = false;
  const rejected = new AbortController();
  const ended = AbortSignal.any([signal, rejected.signal]);

  const checkOnce = async (): Promise<string | null> => {
    try {
      const checkName = getChecked();
      checkAddress = await resolveAddress(checkName, checkAddress);
      const address = await resolveAddress(getAdvertised(), current.address);
      if (address !== current.address) {
        current = { ...current, address };
        registration?.move(address);
        log(`${service} moved to ${address}`);
      }
      return check && (await check.probe(checkAddress, checkName, ended));
    } catch (error) {
      return errorMessage(error);
    }
  };

  const work = async (client: Client, connectionSignal: AbortSignal): Promise<void> => {
    const own = await client.register(
      service,
      { ...instance, ...current },
      { signal: connectionSignal },
    );
    registration = own;
    // The address and state may have changed during the request.
    own.move(current.address);
    own.report(current.state ?? 'passing', current.reason, current);
    wasRegistered = true;
    log(`${service} is registered as ${own.id} at ${current.address}`);
    plan.onRegistered?.(client, own.id, AbortSignal.any([connectionSignal, own.lost]));
    await new Promise<void>((resolve) => {
      for (const end of [connectionSignal, own.lost]) onAbort(end, resolve);
    });
    registration = null;
    if (signal.aborted) await own.close();
    else if (!connectionSignal.aborted) throw own.lost.reason;
  };

  let isDisconnected = false;
  const onError = (reason: ClusterError | null): void => {
    // A supervised service keeps running, so keep retrying: the cluster may accept it later.
    const isFinal = !wasRegistered && plan.watchHealth === undefined && reason?.retry === 'never';
    if (isFinal) return rejected.abort(reason);
    if (reason !== null) log(`cannot use the cluster for ${service}: ${reason.message}; retrying`);
    else if (isDisconnected) log(`the cluster of ${service} is available again`);
    isDisconnected = reason !== null;
  };

  /** A supervised program fails its check after each start, until it has opened its port. */
  let isStarting = plan.watchHealth !== undefined;
  // Wait for the first result, so that a service that is not up yet is never registered as passing.
  const firstResult = new Promise<void>((resolveFirst) => {
    const report: Registration['report'] = (state, reason = '', more) => {
      const isFirst = current.state === undefined;
      const isNew = state !== current.state || reason !== current.reason;
      const shouldLog = isNew && (state === 'failing' || (state === 'passing' && !isFirst));
      current = { ...current, state, reason, portTaken: more?.portTaken === true };
      registration?.report(state, reason, more);
      if (state !== 'failing') isStarting = state === 'draining';
      const problem = isStarting && !current.portTaken ? 'is not ready yet' : 'is failing';
      if (shouldLog)
        log(state === 'failing' ? `${service} ${problem}: ${reason}` : `${service} is healthy`);
      resolveFirst();
    };
    // Run the loop even with `watchHealth`, because it also detects address changes.
    void monitorHealth(
      checkOnce,
      plan.watchHealth ? () => undefined : report,
      ended,
      check?.schedule,
    ).finally(resolveFirst);
    plan.watchHealth?.(report);
  });
  await firstResult;
  await stayConnected(cluster, ended, work, onError);
  if (rejected.signal.aborted) throw rejected.signal.reason;
}
