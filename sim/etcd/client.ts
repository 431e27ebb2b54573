// An etcd client: one connection to a random node at a time, and the retries of etcd's Go client.
import { ClusterError, type Prng, utf8 } from '../../src/base/index.ts';
import {
  type EtcdError,
  etcdErrors,
  grpcCodes,
  type HeaderResponse,
  type Init,
  type MethodName,
  type RequestOf,
  type RequestOp,
  type ResponseOf,
  type TxnRequest,
} from '../../src/protocol/etcd/index.ts';
import type { SimCluster } from '../cluster.ts';
import { connect } from '../net/dial.ts';
import type { SimProcess } from '../process.ts';
import { Violation } from '../witness.ts';
import { formatDone, formatResponse } from './format.ts';
import { GrpcClientConnection } from './grpc-connection.ts';
import {
  type EtcdRequest,
  type KvRequest,
  quotaRejection,
  type RequestRecord,
  type Txn,
} from './records.ts';
import { attemptsMax, backoffMs, isAlwaysRepeated, isRepeated } from './retries.ts';

/** Longer than a node's request timeout, even on a slow clock. */
const patientMs = 7000;
const timerDelayMsMax = 500;
const dialTimeoutMs = 300;
const redialMs = 20;

const targets = { modRevision: 'MOD', createRevision: 'CREATE', version: 'VERSION' } as const;
const responseFields = {
  range: 'responseRange',
  put: 'responsePut',
  deleteRange: 'responseDeleteRange',
  txn: 'responseTxn',
} as const;

/** The deadline that a call sends, and the time at which the client's own timer fires. */
type CallContext = { readonly deadlineMs: number; readonly doneAtMs: number };

/** `null` means that the connection failed, or that the client's timer fired. */
type CallResult<Name extends MethodName> = ResponseOf<Name> | EtcdError | null;

export class EtcdClient {
  readonly cluster: SimCluster;
  readonly name: string;
  readonly process: SimProcess;
  readonly prng: Prng;
  /** The highest revision in any response. */
  highestSeenRevision = 1;
  /** The client drops a connection that does not respond within this time. */
  readonly #timeoutMs: number;
  #connection: GrpcClientConnection | null = null;

  constructor(cluster: SimCluster, name: string, process: SimProcess) {
    this.cluster = cluster;
    this.name = name;
    this.process = process;
    this.prng = cluster.world.createPrng(`etcd client ${name}`);
    // An impatient client keeps sending requests during a fault. A patient one sees the nodes' errors.
    this.#timeoutMs = this.prng.below(2) === 0 ? 250 : patientMs;
  }

  /** Returns `null`, after a delay, if the chosen node cannot be reached. */
  async ensureConnection(): Promise<GrpcClientConnection | null> {
    if (this.#connection?.isUsable === true) return this.#connection;
    this.disconnect();
    const { checkers, machines, net, replicaMachines } = this.cluster;
    const hosts = [...machines, ...replicaMachines];
    const at = this.prng.below(hosts.length);
    try {
      const address = hosts[at]?.address ?? '';
      const socket = await connect(net, this.process, 'etcd', address, dialTimeoutMs);
      if (at >= machines.length) checkers.etcdChecker.counts.replicaConnections++;
      this.#connection = new GrpcClientConnection(socket, this.prng.below(4) === 0 ? 200 : 65_535);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      await this.process.sleep(redialMs);
    }
    return this.#connection;
  }

  disconnect(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  /** Sends a request, and records each attempt with its outcome. Returns the response if it succeeded. */
  async request(request: EtcdRequest): Promise<HeaderResponse | null> {
    const first = await this.ensureConnection();
    if (first === null) return null;
    const { kind } = request;
    const result = await this.#withRetries(first, kind, async (connection, context) => {
      const record = this.recordRequest(request);
      const attempt = await this.#callOnce(connection, context, kind, toMessage(request));
      this.#recordResult(record, attempt, context);
      return attempt;
    });
    return result === null || 'code' in result ? null : result;
  }

  #recordResult(
    record: RequestRecord,
    result: CallResult<EtcdRequest['kind']>,
    { deadlineMs }: CallContext,
  ): void {
    const { checkers, world } = this.cluster;
    const { kind } = record.request;
    record.endedMs = world.nowMs;
    if (result === null) return;
    if ('code' in result) {
      record.outcome = classifyError(result);
      record.answer = result.message.startsWith(quotaRejection) ? quotaRejection : result.message;
      if (record.outcome === 'unknown' && world.nowMs >= deadlineMs)
        checkers.etcdChecker.counts.unknownAtDeadline++;
      return;
    }
    const revision = result.header?.revision ?? 0;
    const isKv = kind === 'range' || kind === 'put' || kind === 'deleteRange' || kind === 'txn';
    record.outcome = 'answered';
    record.answer = isKv
      ? formatResponse({ [responseFields[kind]]: result })
      : formatDone(revision);
    this.highestSeenRevision = Math.max(this.highestSeenRevision, revision);
  }

  /** Records a request whose outcome is not known yet. */
  recordRequest(request: EtcdRequest): RequestRecord {
    const { checkers, world } = this.cluster;
    const interval = { client: this.name, beganMs: world.nowMs, endedMs: Number.POSITIVE_INFINITY };
    const record: RequestRecord = { ...interval, request, outcome: 'unknown', answer: '' };
    checkers.etcdChecker.records.requests.push(record);
    return record;
  }

  /** Makes a call with one request and one response, and returns the result of its last attempt. */
  call<Name extends MethodName>(
    first: GrpcClientConnection,
    name: Name,
    request: Init<RequestOf<Name>>,
    expectedErrorCode?: number,
  ): Promise<CallResult<Name>> {
    return this.#withRetries(first, name, (connection, context) =>
      this.#callOnce(connection, context, name, request, expectedErrorCode),
    );
  }

  async #withRetries<Name extends MethodName>(
    first: GrpcClientConnection,
    name: Name,
    attempt: (connection: GrpcClientConnection, context: CallContext) => Promise<CallResult<Name>>,
  ): Promise<CallResult<Name>> {
    const { cluster, prng } = this;
    const deadlineMs =
      cluster.world.nowMs + (cluster.haveFaultsStopped ? patientMs : this.#timeoutMs);
    // On a busy machine, the node's response at the deadline arrives before the timer fires.
    const doneAtMs = deadlineMs + (prng.below(2) === 0 ? 0 : prng.below(timerDelayMsMax));
    // A repeat after healing would count as a disturbance, such as a new transfer of leadership.
    const isDone = (): boolean => cluster.haveFaultsStopped || cluster.world.nowMs >= doneAtMs;
    let result = await attempt(first, { deadlineMs, doneAtMs });
    for (let count = 1; count < attemptsMax && !isDone(); count++) {
      if (result !== null && !('code' in result)) break;
      if (!isRepeated(name, result)) break;
      await this.process.sleep(backoffMs);
      const connection = await this.ensureConnection();
      if (connection === null || isDone()) continue;
      if (result?.code === grpcCodes.deadlineExceeded)
        cluster.checkers.etcdChecker.counts.repeatedAtDeadline++;
      result = await attempt(connection, { deadlineMs, doneAtMs });
    }
    return result;
  }

  #callOnce<Name extends MethodName>(
    connection: GrpcClientConnection,
    { deadlineMs, doneAtMs }: CallContext,
    name: Name,
    request: Init<RequestOf<Name>>,
    expectedErrorCode?: number,
  ): Promise<CallResult<Name>> {
    const { nowMs } = this.cluster.world;
    const metadata = {
      requiresLeader: this.prng.below(4) === 0,
      timeoutMs: Math.max(0, deadlineMs - nowMs),
    };
    return new Promise((resolve) => {
      const timer = this.process.after(doneAtMs - nowMs, () => connection.close());
      let response: ResponseOf<Name> | null = null;
      const onMessage = (received: ResponseOf<Name>): void => {
        response = received;
      };
      const onEnded = (status: EtcdError | null): void => {
        timer.cancel();
        const isFailure = status !== null && status.code !== 0;
        resolve(isFailure ? status : response);
        if (isFailure && status.code !== expectedErrorCode && classifyError(status) !== 'answered')
          this.disconnect();
      };
      connection.openCall(name, metadata, { onMessage, onEnded }).send(request, true);
    });
  }
}

/** @throws Violation for an error that no fault justifies. */
export function classifyError(error: EtcdError): RequestRecord['outcome'] {
  const { code, message } = error;
  if (isAlwaysRepeated(error)) return 'failed';
  if (message.startsWith(quotaRejection)) return 'answered';
  if (message === etcdErrors.timedOut.message) return 'unknown';
  if (code === grpcCodes.unavailable || code === grpcCodes.resourceExhausted) return 'failed';
  if (code === grpcCodes.outOfRange || code === grpcCodes.notFound) return 'answered';
  throw new Violation('etcdWire', `a valid request failed with code ${code}: ${message}`);
}

function toMessage(request: EtcdRequest): object {
  if (request.kind === 'put') return { ...request, value: utf8(request.value) };
  return request.kind === 'txn' ? toTxnMessage(request) : request;
}

const toTxnMessage = ({ compares, success, failure }: Txn): Init<TxnRequest> => ({
  compare: compares.map(({ key, target, result, operand }) => ({
    ...{ key, result, target: targets[target] },
    [target]: operand,
  })),
  success: success.map(toOperation),
  failure: failure.map(toOperation),
});

const toOperation = (request: KvRequest): Init<RequestOp> => ({
  [responseFields[request.kind].replace('response', 'request')]: toMessage(request),
});
