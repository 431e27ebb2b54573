// An `EtcdServer` on a fake node and clock, with calls that bypass the transports.
import type { EtcdAction, EtcdState } from '../../../../src/core/tree/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import {
  decodeProtobuf,
  type EtcdError,
  encodeProtobuf,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
  type ResponseOf,
  splitProtobuf,
} from '../../../../src/protocol/etcd/index.ts';
import {
  type CallDispatcher,
  EtcdServer,
  type MessageStream,
} from '../../../../src/server/api/etcd/index.ts';
import { Server, type ServerDeps } from '../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { rejectUnknownOptions, splitNames } from '../../../support/options.ts';
import { accessFile, type Patterns, sha256 } from '../rpc/support/accounts.ts';
import { FakeNode } from '../rpc/support/fake-node.ts';

type CallOptions = Partial<MessageStream> & {
  readonly connection?: CallDispatcher;
  readonly capacity?: number;
};

const depNames = splitNames(`
  node secrets hasPeerCa ignoresUserCertificates isMemberMachine isLinkedFrom seeds clock random
  logger sha256 passwordHasher etcdTokenTtlMs nodeInfo auditedGlobs etcdProgressMs
  reportedEtcdVersion limits clientBudget shouldRethrow`);

const roundTrip = (type: Method['request'], message: unknown) =>
  decodeProtobuf(type, encodeProtobuf(type, message as never));

export function createEnabledNode(): FakeNode {
  const node = new FakeNode();
  node.found();
  node.apply({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 30 } });
  return node;
}

export class FakeEtcd {
  readonly clock = new FakeClock();
  readonly log: string[] = [];
  readonly node: FakeNode;
  readonly server: Server;
  readonly etcd: EtcdServer;
  readonly connection: CallDispatcher;

  constructor(deps: Partial<ServerDeps> = {}, node = createEnabledNode()) {
    rejectUnknownOptions(deps, depNames);
    this.node = node;
    this.server = new Server({
      node,
      clock: this.clock,
      random: systemRandom(),
      logger: lineLogger(this.log),
      secrets: { rw: '', ro: '' },
      sha256,
      shouldRethrow: true,
      nodeInfo: { address: () => '127.0.0.1:8046', version: 'test' },
      ...deps,
    });
    this.etcd = new EtcdServer(this.server);
    this.connection = this.connect();
  }

  connect(commonName: string | null = null): CallDispatcher {
    return this.etcd.createDispatcher(
      { address: '127.0.0.1', commonName },
      this.server.memory.open(null),
    );
  }

  /** Opens a call and sends one request. `status` is `open`, `ok` or the error's text. */
  open<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>> = {} as never,
    options: CallOptions = {},
  ) {
    const method: Method = methods[name];
    const call = {
      responses: [] as ResponseOf<Name>[],
      status: 'open',
      code: 0,
      partCount: 0,
      isPaused: false,
    };
    const parts: Uint8Array[] = [];
    let capacity = options.capacity ?? Number.POSITIVE_INFINITY;
    const send = (message: unknown) => {
      capacity--;
      call.responses.push(roundTrip(method.response, message) as never);
    };
    const end = (error: EtcdError | null) => {
      if (call.status !== 'open') throw new Error('the call ended twice');
      call.status = error?.message.replace('etcdserver: ', '') ?? 'ok';
      call.code = error?.code ?? 0;
    };
    const input = (options.connection ?? this.connection).openCall({
      ...{ method, token: '', requiresLeader: false, timeoutMs: null, send, end },
      hasCapacity: () => capacity > 0,
      *splitResponse(message) {
        return (yield* splitProtobuf(method.response, message)).parts;
      },
      sendPart: (bytes, isLast) => {
        capacity--;
        call.partCount++;
        parts.push(bytes);
        if (isLast)
          call.responses.push(
            decodeProtobuf(method.response, Buffer.concat(parts.splice(0))) as never,
          );
      },
      setRequestsPaused: (isPaused) => {
        call.isPaused = isPaused;
      },
      ...options,
    });
    const deliver = () => input.message(roundTrip(method.request, request));
    if (input.admit(encodeProtobuf(method.request, request as never).length, deliver)) deliver();
    return Object.assign(call, {
      input,
      send: (next: Init<RequestOf<Name>>) => input.message(roundTrip(method.request, next)),
      /** Sets the number of responses after which the send buffer is full. */
      setCapacity: (responses: number) => {
        capacity = responses;
        if (responses > 0) input.drain();
      },
    });
  }

  /** Like `open`, but also runs the work that the call has scheduled. */
  call<Name extends MethodName>(
    name: Name,
    request?: Init<RequestOf<Name>>,
    options?: CallOptions,
  ) {
    const call = this.open(name, request, options);
    this.clock.runAll();
    return call;
  }

  get state(): EtcdState {
    return this.node.state.etcd as EtcdState;
  }

  /** Returns the options for a call with the certificate of this access name. */
  as(name: string): CallOptions {
    return { connection: this.connect(name) };
  }

  setAccess(name: string, patterns: Patterns): void {
    this.node.set(`/ctl/access/${name}`, accessFile(patterns, `${name}.secret`));
  }

  apply(action: EtcdAction): void {
    this.node.apply({ kind: 'etcd', action });
  }

  /** Writes keys at one revision. `null` deletes a key. */
  write(values: Readonly<Record<string, string | null>>, lease = 0n): void {
    const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
    const success = Object.entries(values).map(([key, value]) =>
      value === null
        ? { kind: 'deleteRange' as const, key, rangeEnd: '', prevKv: false }
        : { kind: 'put' as const, key, value: Buffer.from(value), lease, ...flags },
    );
    this.apply({ kind: 'txn', compares: [], success, failure: [] });
  }
}
