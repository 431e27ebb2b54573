import { ClusterError, limits } from '../../../../base/index.ts';
import type { Command, Reply, TreeState } from '../../../../core/tree/index.ts';
import {
  type EtcdError,
  etcdErrors,
  type Init,
  type Method,
  type MethodName,
} from '../../../../protocol/etcd/index.ts';
import { submit } from '../../rpc/index.ts';
import type { EtcdCall, MethodHandler } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { cancelledError, deadlineError } from '../errors.ts';
import { unary } from '../handler.ts';

const pollMs = 20;

/** Thrown to fail an `OperatorCall` with one of etcd's errors. */
export class CallError extends Error {
  readonly status: EtcdError;

  constructor(status: EtcdError) {
    super(status.message);
    this.status = status;
  }
}

/** A call that changes the cluster in several steps. Each step throws once the call is over. */
export class OperatorCall {
  readonly context: ServiceContext;
  readonly #call: EtcdCall<never>;

  constructor(context: ServiceContext, call: EtcdCall<never>) {
    this.context = context;
    this.#call = call;
  }

  /** Returns the state after a read barrier. */
  async readState(): Promise<TreeState> {
    this.#throwIfOver();
    const { node } = this.context;
    await new Promise((onReady, onFailed) => node.read({ onReady, onFailed }));
    return node.view();
  }

  /** Proposes a transaction, and returns true if its comparisons matched. */
  async tryCommit(command: Command): Promise<boolean> {
    const { client, isPastDeadline: isOverdue } = this.#call;
    const reply = await this.write(
      () =>
        new Promise<Reply>((onApplied, onFailed) =>
          submit(client, command, { onApplied, onFailed, onException: onFailed, isOverdue }),
        ),
    );
    if (reply.kind === 'decided' && reply.succeeded) return true;
    this.#call.onWriteWithoutEffect();
    // A bad slot means that the membership has changed since the caller read it.
    if (reply.kind !== 'refused' || reply.code === 'ERR_BAD_SLOT') return false;
    throw new ClusterError(reply.code, reply.detail);
  }

  /** Runs a step that changes the cluster, unless it fails with an error that has no effect. */
  async write<T>(start: () => Promise<T>): Promise<T> {
    this.#throwIfOver();
    if (!this.#call.beginWrite()) throw new CallError(deadlineError);
    return await start().catch((error: unknown) => {
      if (error instanceof ClusterError && error.effect === 'none')
        this.#call.onWriteWithoutEffect();
      throw error;
    });
  }

  async waitUntil(condition: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await condition())) {
      this.#throwIfOver();
      await new Promise<void>((resolve) => this.context.clock.after(pollMs, resolve));
    }
  }

  #throwIfOver(): void {
    if (this.#call.isEnded) throw new CallError(cancelledError);
    const { clock, node } = this.context;
    if (clock.now() - this.#call.startedAtMs > limits.etcdMemberChangeMs * node.timeoutScale)
      throw new CallError(etcdErrors.timedOut);
  }
}

/** Returns false after failing and auditing the call of a client that is not an operator. */
export function requireOperator(call: EtcdCall<never>, action: string): boolean {
  const refusal = call.client.getRefusal('operate');
  if (refusal === null) return true;
  call.client.audit(action, refusal.code);
  call.fail(refusal);
  return false;
}

/** Implements a method for operators. `describe` returns the action for the audit log. */
export function operatorMethod<Request, Response>(
  context: ServiceContext,
  method: Method<MethodName, Request, Response>,
  describe: (request: Request) => string,
  run: (call: OperatorCall, request: Request) => Promise<Init<Response>>,
): MethodHandler {
  let runningCount = 0;
  const handle = async (call: EtcdCall<Init<Response>>, request: Request): Promise<void> => {
    const action = describe(request);
    if (!requireOperator(call, action)) return;
    if (runningCount >= limits.changesMax) return call.fail(etcdErrors.tooManyRequests);
    runningCount += 1;
    try {
      const response = await run(new OperatorCall(context, call), request);
      call.client.audit(action);
      call.respond(response);
    } catch (error) {
      const failure =
        error instanceof CallError ? error.status : error instanceof ClusterError && error;
      if (!failure) throw error;
      call.client.audit(action, failure.message);
      call.fail(failure);
    } finally {
      runningCount -= 1;
    }
  };
  return unary(method, (call, request) => {
    handle(call, request).catch((error: unknown) => call.onException(error));
  });
}
