// An `EtcdServer` on a fake node and clock, with calls whose capacity the test controls.
import { type EtcdAction, etcdVersion } from '../../../../src/core/tree/index.ts';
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
} from '../../../../src/protocol/etcd/index.ts';
import {
  type CallInput,
  type EtcdConnection,
  EtcdServer,
} from '../../../../src/server/api/etcd/index.ts';
import { Server, type ServerLimits } from '../../../../src/server/api/rpc/index.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { accessFile, type Patterns, sha256 } from '../rpc/support/accounts.ts';
import { FakeNode } from '../rpc/support/fake-node.ts';
import { silentLogger } from '../rpc/support/silent.ts';

class FakeEtcdNode extends FakeNode {
  readonly listeners = new Set<() => void>();
  /** While true, changes are not announced, as if they arrived in a snapshot. */
  isSilent = false;

  override onEtcdChange(listener: () => void) {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  override apply(...args: Parameters<FakeNode['apply']>) {
    const reply = super.apply(...args);
    if (!this.isSilent) for (const listener of this.listeners) listener();
    return reply;
  }
}

export class FakeCall<Name extends MethodName> {
  readonly responses: ResponseOf<Name>[] = [];
  /** The status, or `undefined` while the call is open. */
  error: EtcdError | null | undefined;
  readonly input: CallInput;
  readonly #method: Method;
  /** The number of responses after which the send buffer is full. */
  #capacity = Number.POSITIVE_INFINITY;

  constructor(connection: EtcdConnection, name: Name) {
    const method: Method = methods[name];
    this.#method = method;
    this.input = connection.open({
      method,
      token: '',
      requiresLeader: false,
      timeoutMs: null,
      send: (message) => {
        this.#capacity--;
        const encoded = encodeProtobuf(method.response, message as never);
        this.responses.push(decodeProtobuf(method.response, encoded) as never);
      },
      hasCapacity: () => this.#capacity > 0,
      end: (error) => {
        this.error = error;
      },
    });
  }

  send(request: Init<RequestOf<Name>>): this {
    const type = this.#method.request;
    this.input.message(decodeProtobuf(type, encodeProtobuf(type, request as never)));
    return this;
  }

  setCapacity(responses: number): void {
    this.#capacity = responses;
    if (responses > 0) this.input.drain();
  }
}

export class FakeEtcd {
  readonly node = new FakeEtcdNode();
  readonly clock = new FakeClock();
  readonly server: Server;
  readonly #etcd: EtcdServer;
  readonly #connections = new Map<string | null, EtcdConnection>();

  constructor({ secret = '', limits = {} as Partial<ServerLimits> } = {}) {
    this.node.found(etcdVersion);
    this.apply({ kind: 'enable', historyBytesMax: 2 ** 28 });
    this.server = new Server({
      node: this.node,
      clock: this.clock,
      random: systemRandom(),
      logger: silentLogger,
      secrets: { rw: secret, ro: '' },
      sha256,
      rethrows: true,
      about: { address: () => '127.0.0.1:8046', version: 'test' },
      limits,
    });
    this.#etcd = new EtcdServer({ server: this.server });
  }

  get state() {
    return this.node.state.etcd as NonNullable<FakeNode['state']['etcd']>;
  }

  /** Opens a call on the connection whose certificate has this common name. */
  open<Name extends MethodName>(name: Name, commonName: string | null = null): FakeCall<Name> {
    const connection =
      this.#connections.get(commonName) ?? this.#etcd.connect({ address: '127.0.0.1', commonName });
    this.#connections.set(commonName, connection);
    return new FakeCall(connection, name);
  }

  /** Sends one request and runs the server until it has nothing left to do. */
  call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>>,
    commonName: string | null = null,
  ): FakeCall<Name> {
    const call = this.open(name, commonName).send(request);
    this.clock.runAll();
    return call;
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
