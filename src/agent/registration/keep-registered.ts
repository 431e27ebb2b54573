import { type ClusterError, errorMessage } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import type { Client, InstanceOptions, Registration } from '../../client/index.ts';
import { onAbort } from '../../io/async/index.ts';
import { type Check, runCheck } from './check.ts';
import { keepChecking } from './keep-checking.ts';
import { located, whyOnlyHere } from './place.ts';
import { stayConnected } from './stay-connected.ts';

/** Options for registering a service on its behalf, from a separate process. */
export type RegisterPlan = {
  readonly cluster: ConnectOptions;
  readonly service: string;
  /** The instance's other attributes. */
  readonly instance: Omit<InstanceOptions, 'address' | 'state' | 'reason'>;
  /** The HOST:PORT to check. */
  readonly place: string;
  /** The HOST:PORT at which clients reach the service. */
  readonly advertised: string;
  readonly check: Check | null;
  /**
   * Set if the caller checks the service itself. Receives the function through which to report its
   * state.
   */
  readonly watch?: (report: Registration['report']) => void;
  /** Called after each registration. The signal aborts when that registration ends. */
  readonly beside?: (client: Client, id: string, over: AbortSignal) => void;
  /** Receives one line for each change. */
  readonly note: (line: string) => void;
};

/**
 * Checks a service and keeps it registered with its current state, across cluster outages. When
 * `signal` aborts, marks the instance as draining and deregisters it.
 *
 * @throws only before the first registration: Error if an address does not resolve, and, without
 * `watch`, ClusterError for a permanent rejection.
 */
export async function keepRegistered(plan: RegisterPlan, signal: AbortSignal): Promise<void> {
  const { advertised, check, cluster, instance, note, service } = plan;
  let now: Pick<InstanceOptions, 'address' | 'state' | 'reason'> = {
    address: await located(advertised),
  };
  let at = await located(plan.place);
  const why = whyOnlyHere(now.address);
  if (why !== null) note(why);
  let registration: Registration | null = null;
  let wasRegistered = false;
  const refused = new AbortController();
  const ended = AbortSignal.any([signal, refused.signal]);

  const checkOnce = async (): Promise<string | null> => {
    try {
      at = await located(plan.place, at);
      const address = await located(advertised, now.address);
      if (address !== now.address) {
        now = { ...now, address };
        registration?.move(address);
        note(`${service} moved to ${address}`);
      }
      return check && (await runCheck(check, at, { name: plan.place, signal: ended }));
    } catch (error) {
      return errorMessage(error);
    }
  };

  const work = async (client: Client, over: AbortSignal): Promise<void> => {
    const own = await client.register(service, { ...instance, ...now }, { signal: over });
    registration = own;
    // The address and state may have changed during the request.
    own.move(now.address);
    own.report(now.state ?? 'passing', now.reason);
    wasRegistered = true;
    note(`${service} is registered as ${own.id} at ${now.address}`);
    plan.beside?.(client, own.id, AbortSignal.any([over, own.lost]));
    await new Promise<void>((resolve) => {
      for (const end of [over, own.lost]) onAbort(end, resolve);
    });
    registration = null;
    if (signal.aborted) await own.close();
    else if (!over.aborted) throw own.lost.reason;
  };

  let isAway = false;
  const trouble = (why: ClusterError | null): void => {
    // A supervised service keeps running, so keep retrying: the cluster may accept it later.
    const isFinal = !wasRegistered && plan.watch === undefined && why?.retry === 'never';
    if (isFinal) return refused.abort(why);
    if (why !== null) note(`cannot use the cluster for ${service}: ${why.message}; retrying`);
    else if (isAway) note(`the cluster of ${service} is available again`);
    isAway = why !== null;
  };

  // Wait for the first result, so that a service that is not up yet is never registered as passing.
  const first = new Promise<void>((known) => {
    const report: Registration['report'] = (state, reason = '') => {
      const isFirst = now.state === undefined;
      const isNews = state === 'failing' || (state === 'passing' && !isFirst);
      now = { ...now, state, reason };
      registration?.report(state, reason);
      if (isNews)
        note(state === 'failing' ? `${service} is failing: ${reason}` : `${service} is healthy`);
      known();
    };
    // Run the loop even with `watch`, because it also detects address changes.
    void keepChecking(checkOnce, plan.watch ? () => undefined : report, ended).finally(known);
    plan.watch?.(report);
  });
  await first;
  await stayConnected(cluster, ended, work, trouble);
  if (refused.signal.aborted) throw refused.signal.reason;
}
