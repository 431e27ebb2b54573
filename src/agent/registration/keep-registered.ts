import { type ClusterError, errorMessage } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import type { Client, InstanceOptions, Registration } from '../../client/index.ts';
import { onAbort } from '../../io/async/index.ts';
import { type Check, runCheck } from './check.ts';
import { keepChecking } from './keep-checking.ts';
import { located, whyOnlyHere } from './place.ts';
import { stayConnected } from './stay-connected.ts';

/** A service that is kept registered by somebody beside it. */
export type RegisterPlan = {
  readonly cluster: ConnectOptions;
  readonly service: string;
  /** What is said of it beside address and state. */
  readonly instance: Omit<InstanceOptions, 'address' | 'state' | 'reason'>;
  /** HOST:PORT where it is checked. */
  readonly place: string;
  /** HOST:PORT where others reach it. */
  readonly advertised: string;
  /** `null`: none. */
  readonly check: Check | null;
  /** Takes what is to be told how it is, if somebody else checks it. */
  readonly watch?: (report: Registration['report']) => void;
  /** Is given the client and the instance's id for as long as it is registered. */
  readonly beside?: (client: Client, id: string, over: AbortSignal) => void;
  /** Is told each change in one line. */
  readonly note: (line: string) => void;
};

/**
 * Checks a service, and keeps it registered with its state, whatever becomes of the cluster. When `signal` is aborted it
 * says that it drains, and goes.
 *
 * @throws why it cannot be registered, if it never was: Error for an address that is not found, and, without `watch`,
 *   ClusterError for a refusal that would come again.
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
        note(`${service} is at ${address} now`);
      }
      return check && (await runCheck(check, at, { name: plan.place, signal: ended }));
    } catch (error) {
      return errorMessage(error);
    }
  };

  const work = async (client: Client, over: AbortSignal): Promise<void> => {
    const own = await client.register(service, { ...instance, ...now }, { signal: over });
    registration = own;
    // Both may have changed while the cluster was asked.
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
    // Where somebody else keeps the service alive, it runs on, and the cluster may change its mind.
    const isFinal = !wasRegistered && plan.watch === undefined && why?.retry === 'never';
    if (isFinal) return refused.abort(why);
    if (why !== null) note(`no cluster for ${service}: ${why.message}; waiting for it`);
    else if (isAway) note(`the cluster of ${service} answers again`);
    isAway = why !== null;
  };

  // What does not answer yet is not shown as if it did.
  const first = new Promise<void>((known) => {
    const report: Registration['report'] = (state, reason = '') => {
      const isFirst = now.state === undefined;
      const isNews = state === 'failing' || (state === 'passing' && !isFirst);
      now = { ...now, state, reason };
      registration?.report(state, reason);
      if (isNews) note(state === 'failing' ? `${service} fails: ${reason}` : `${service} is well`);
      known();
    };
    // The address may change in any case.
    void keepChecking(checkOnce, plan.watch ? () => undefined : report, ended).finally(known);
    plan.watch?.(report);
  });
  await first;
  await stayConnected(cluster, ended, work, trouble);
  if (refused.signal.aborted) throw refused.signal.reason;
}
