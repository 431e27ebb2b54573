import { firstObstacle } from '../../../core/health/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import { grpcCodes, methods, type ResponseOf } from '../../../protocol/etcd/index.ts';
import type { EtcdCall } from './call.ts';
import type { ServiceContext } from './context.ts';
import { type ServiceFactory, unary } from './handler.ts';

type Health = ResponseOf<'healthCheck'>;

const pollMs = 250;
const options = { isPublic: true, isAlwaysAvailable: true };

/** gRPC's standard Health service. As in etcd, it knows only the empty name, and needs no leader. */
export const healthService: ServiceFactory = (context) => {
  const watchers = new HealthWatchers(context);
  return [
    unary(
      methods.healthCheck,
      (call, { service }) => {
        if (service === '') call.respond({ status: getStatus(context) });
        else call.fail({ code: grpcCodes.notFound, message: 'unknown service' });
      },
      options,
    ),
    unary(
      methods.healthWatch,
      (call, { service }) => {
        if (service === '') watchers.add(call);
        else call.send({ status: 'SERVICE_UNKNOWN' });
      },
      { ...options, isLongLived: true },
    ),
  ];
};

const getStatus = (context: ServiceContext): Health['status'] =>
  firstObstacle(context.obstacles(), 'etcdCalls') === null ? 'SERVING' : 'NOT_SERVING';

class HealthWatchers {
  readonly #context: ServiceContext;
  readonly #sentStatusByCall = new Map<EtcdCall<Health>, Health['status']>();
  #timer: Timer | null = null;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  add(call: EtcdCall<Health>): void {
    this.#timer ??= this.#context.clock.after(pollMs, this.#poll);
    this.#send(call, getStatus(this.#context));
    call.onEnd(() => {
      this.#sentStatusByCall.delete(call);
      if (this.#sentStatusByCall.size > 0) return;
      this.#timer?.cancel();
      this.#timer = null;
    });
  }

  #send(call: EtcdCall<Health>, status: Health['status']): void {
    this.#sentStatusByCall.set(call, status);
    call.runGuarded(() => call.send({ status }));
  }

  readonly #poll = (): void => {
    this.#timer = this.#context.clock.after(pollMs, this.#poll);
    const status = getStatus(this.#context);
    for (const [call, sent] of this.#sentStatusByCall)
      if (sent !== status && call.hasCapacity()) this.#send(call, status);
  };
}
