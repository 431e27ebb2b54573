// An etcd client: one connection to a random node at a time, and no retries.
import { ClusterError, type Prng, utf8 } from '../../base/index.ts';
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
} from '../../protocol/etcd/index.ts';
import type { SimCluster } from '../cluster.ts';
import { connect } from '../net/dial.ts';
import type { SimProcess } from '../process.ts';
import { Violation } from '../witness.ts';
import { formatDone, formatResponse } from './format.ts';
import { GrpcClientConnection } from './grpc-connection.ts';
import type { EtcdRequest, KvRequest, RequestRecord, Txn } from './records.ts';

/** Longer than a node's request timeout, even on a slow clock. */
const patientMs = 7000;
const dialTimeoutMs = 300;
const redialMs = 20;

const targets = { modRevision: 'MOD', createRevision: 'CREATE', version: 'VERSION' } as const;
const responseFields = {
  range: 'responseRange',
  put: 'responsePut',
  deleteRange: 'responseDeleteRange',
  txn: 'responseTxn',
} as const;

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

  /** Sends a request, and records it with its outcome. Returns the response if it succeeded. */
  async request(request: EtcdRequest): Promise<HeaderResponse | null> {
    const connection = await this.ensureConnection();
    if (connection === null) return null;
    const record = this.recordRequest(request);
    const { kind } = request;
    const result = await this.call(connection, kind, toMessage(request));
    record.endedMs = this.cluster.world.nowMs;
    if (result === null) return null;
    if ('code' in result) {
      record.outcome = classifyError(result);
      record.answer = result.message;
      return null;
    }
    const revision = result.header?.revision ?? 0;
    const isKv = kind === 'range' || kind === 'put' || kind === 'deleteRange' || kind === 'txn';
    record.outcome = 'answered';
    record.answer = isKv
      ? formatResponse({ [responseFields[kind]]: result })
      : formatDone(revision);
    this.highestSeenRevision = Math.max(this.highestSeenRevision, revision);
    return result;
  }

  /** Records a request whose outcome is not known yet. */
  recordRequest(request: EtcdRequest): RequestRecord {
    const { checkers, world } = this.cluster;
    const interval = { client: this.name, beganMs: world.nowMs, endedMs: Number.POSITIVE_INFINITY };
    const record: RequestRecord = { ...interval, request, outcome: 'unknown', answer: '' };
    checkers.etcdChecker.records.requests.push(record);
    return record;
  }

  /** Makes a call with one request and one response. Returns `null` if the connection failed. */
  call<Name extends MethodName>(
    connection: GrpcClientConnection,
    name: Name,
    request: Init<RequestOf<Name>>,
    expectedErrorCode?: number,
  ): Promise<ResponseOf<Name> | EtcdError | null> {
    const timeoutMs = this.cluster.haveFaultsStopped ? patientMs : this.#timeoutMs;
    return new Promise((resolve) => {
      const timer = this.process.after(timeoutMs, () => connection.close());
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
      connection
        .openCall(name, this.prng.below(4) === 0, { onMessage, onEnded })
        .send(request, true);
    });
  }
}

/** @throws Violation for an error that no fault justifies. */
export function classifyError({ code, message }: EtcdError): RequestRecord['outcome'] {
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
