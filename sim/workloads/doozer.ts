// Legacy clients: one connection to one node, tagged requests, and no retries.
import { decodeUtf8, type ErrorCode, limits, noBytes, utf8 } from '../../src/base/index.ts';
import { isDirectoryQuotaRefusal } from '../../src/core/tree/index.ts';
import type { Socket } from '../../src/io/interfaces/index.ts';
import {
  DoozerFramer,
  type DoozerRequest,
  type DoozerResponse,
  decodeDoozerResponse,
  doozerErrors,
  doozerFlags,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../src/protocol/legacy/index.ts';
import type { ClientEvent, ClientRequest, ClientResponse } from '../history.ts';
import { connect } from '../net/dial.ts';
import { getSecret } from '../options.ts';
import type { Requester } from './requester.ts';
import type { Task } from './tasks.ts';
import type { Workload } from './workload.ts';

/** The machines that a client may connect to. */
type Hosts = readonly { readonly address: string }[];

/** A legacy client drops a connection that does not respond within this time. */
const responseTimeoutMs = 8000;
const redialMs = 100;

/** Runs the tasks in sequence, reconnecting when necessary. */
export async function runDoozerTasks(
  workload: Workload,
  hosts: Hosts,
  tasks: Iterable<Task>,
): Promise<void> {
  const { requester, process } = workload;
  const connection = new SimLegacyConnection(workload, hosts);
  for (const task of tasks) {
    await process.sleep(task.delayBeforeMs);
    const asked = await pinRevision(requester, connection, requester.buildRequest(task));
    if (asked === null) continue;
    const operation = requester.recordRequest(asked);
    requester.recordResponse(operation, await perform(connection, asked));
  }
  connection.disconnect();
}

/**
 * Pins a listing to the current revision, because the legacy protocol fetches its entries one
 * request at a time.
 */
async function pinRevision(
  requester: Requester,
  connection: SimLegacyConnection,
  asked: ClientRequest,
): Promise<ClientRequest | null> {
  if ((asked.kind !== 'list' && asked.kind !== 'walk') || asked.at !== null) return asked;
  const operation = requester.recordRequest({ kind: 'rev' });
  const clientResponse = await perform(connection, operation.asked);
  requester.recordResponse(operation, clientResponse);
  if (clientResponse.kind !== 'revision' || clientResponse.revision < 1) return null;
  return { ...asked, at: clientResponse.revision };
}

/** Follows all events with repeated WAIT requests. */
export async function followByWait(workload: Workload): Promise<void> {
  const { cluster, requester, process } = workload;
  const connection = new SimLegacyConnection(workload, cluster.machines);
  let from = 1;
  while (!cluster.haveFaultsStopped) {
    const asked: ClientRequest = { kind: 'wait', glob: '/**', from };
    const operation = requester.recordRequest(asked);
    const clientResponse = await perform(connection, asked);
    requester.recordResponse(operation, clientResponse);
    if (clientResponse.kind === 'event') {
      from = clientResponse.event.revision + 1;
    } else {
      await process.sleep(redialMs);
      const now =
        clientResponse.kind === 'refused' && clientResponse.code === 'ERR_COMPACTED'
          ? await rev(connection)
          : null;
      if (now !== null) from = now;
    }
  }
  connection.disconnect();
}

async function rev(connection: SimLegacyConnection): Promise<number | null> {
  return (await connection.send({ verb: doozerVerbs.REV }))?.rev ?? null;
}

/** Holds one connection at a time, to a random node. */
class SimLegacyConnection {
  readonly #workload: Workload;
  readonly #hosts: Hosts;
  #socket: Socket | null = null;
  #lastTag = 0;
  #onResponse: (response: DoozerResponse | null) => void = () => {};

  constructor(workload: Workload, hosts: Hosts) {
    this.#workload = workload;
    this.#hosts = hosts;
  }

  /** Returns `null` if the connection failed, which leaves the outcome unknown. */
  async send(
    request: Partial<DoozerRequest> & { readonly verb: number },
  ): Promise<DoozerResponse | null> {
    this.#socket ??= await this.#connect();
    const socket = this.#socket;
    if (socket === null) return null;
    const tag = ++this.#lastTag;
    return new Promise((resolve) => {
      const timer = this.#workload.process.after(responseTimeoutMs, () => this.disconnect());
      this.#onResponse = (response) => {
        if (response !== null && response.tag !== tag) return;
        timer.cancel();
        resolve(response);
      };
      socket.send(encodeDoozerRequest({ ...emptyDoozerRequest, ...request, tag }));
    });
  }

  disconnect(): void {
    this.#socket?.close();
    this.#onConnectionLost();
  }

  async #connect(): Promise<Socket | null> {
    const { cluster, process, prng } = this.#workload;
    const { address } = this.#hosts[prng.below(this.#hosts.length)] ?? { address: '' };
    const dialled = connect(cluster.net, process, 'doozer', address, limits.requestTimeoutMs);
    const socket = await dialled.catch(() => null);
    const framer = new DoozerFramer();
    socket?.onMessage((bytes) => {
      for (const frame of framer.push(bytes)) {
        const response = decodeDoozerResponse(frame);
        if (this.#socket === socket && response !== null) this.#onResponse(response);
      }
    });
    socket?.onClose(() => {
      if (this.#socket === socket) this.#onConnectionLost();
    });
    const value = utf8(getSecret(cluster.plan));
    const access = { ...emptyDoozerRequest, verb: doozerVerbs.ACCESS, value };
    if (value.length > 0) socket?.send(encodeDoozerRequest({ ...access, tag: ++this.#lastTag }));
    return socket;
  }

  #onConnectionLost(): void {
    this.#socket = null;
    this.#onResponse(null);
  }
}

// Requests and responses

async function perform(
  connection: SimLegacyConnection,
  asked: ClientRequest,
): Promise<ClientResponse> {
  switch (asked.kind) {
    case 'list':
    case 'walk':
      return browse(connection, asked);
    default: {
      if (!isSingleLegacyRequest(asked))
        throw new TypeError(`the legacy protocol does not support ${asked.kind}`);
      const response = await connection.send(toLegacyRequest(asked));
      return response === null
        ? toUnansweredResponse(asked)
        : legacyToClientResponse(asked, response);
    }
  }
}

/** The requests that map to a single legacy request. */
type SingleRequest = Extract<
  ClientRequest,
  { readonly kind: 'set' | 'delete' | 'nop' | 'get' | 'stat' | 'rev' | 'wait' }
>;

export const isSingleLegacyRequest = (asked: ClientRequest): asked is SingleRequest =>
  ['set', 'delete', 'nop', 'get', 'stat', 'rev', 'wait'].includes(asked.kind);

export function toLegacyRequest(asked: SingleRequest): Partial<DoozerRequest> & { verb: number } {
  switch (asked.kind) {
    case 'set':
      return {
        verb: doozerVerbs.SET,
        path: asked.path,
        value: utf8(asked.body),
        rev: asked.guard,
      };
    case 'delete':
      return { verb: doozerVerbs.DEL, path: asked.path, rev: asked.guard };
    case 'nop':
      return { verb: doozerVerbs.NOP };
    case 'get':
      return { verb: doozerVerbs.GET, path: asked.path, rev: asked.at };
    case 'stat':
      return { verb: doozerVerbs.STAT, path: asked.path, rev: asked.at };
    case 'rev':
      return { verb: doozerVerbs.REV };
    case 'wait':
      return { verb: doozerVerbs.WAIT, path: asked.glob, rev: asked.from };
  }
}

const isWrite = ({ kind }: ClientRequest): boolean =>
  kind === 'set' || kind === 'delete' || kind === 'nop';

export const toUnansweredResponse = (asked: ClientRequest): ClientResponse =>
  isWrite(asked)
    ? { kind: 'unknown', code: 'ERR_OUTCOME_UNKNOWN' }
    : { kind: 'refused', code: 'ERR_UNREACHABLE' };

/** Matches the details of generic errors that guarantee that the request had no effect. */
const noEffectPattern = /^(no quorum|no leader|overloaded|not done|stopping|disk full)/;

const codes: Readonly<Record<number, ErrorCode>> = {
  [doozerErrors.TOO_LATE]: 'ERR_COMPACTED',
  [doozerErrors.REV_MISMATCH]: 'ERR_REV_MISMATCH',
  [doozerErrors.BAD_PATH]: 'ERR_BAD_PATH',
  [doozerErrors.RANGE]: 'ERR_RANGE',
  [doozerErrors.NOTDIR]: 'ERR_NOT_DIRECTORY',
  [doozerErrors.ISDIR]: 'ERR_IS_DIRECTORY',
  [doozerErrors.NOENT]: 'ERR_NO_ENTRY',
};

export function legacyToClientResponse(
  asked: SingleRequest,
  response: DoozerResponse,
): ClientResponse {
  const { errCode, rev, value, len } = response;
  if (errCode !== null && errCode !== 0) {
    if (isDirectoryQuotaRefusal(response.errDetail ?? ''))
      return { kind: 'refused', code: 'ERR_QUOTA_EXCEEDED' };
    const hadNoEffect = noEffectPattern.test(response.errDetail ?? '');
    const code = codes[errCode] ?? (hadNoEffect ? 'ERR_UNREACHABLE' : undefined);
    return code === undefined ? toUnansweredResponse(asked) : { kind: 'refused', code };
  }
  const body = decodeUtf8(value ?? noBytes);
  switch (asked.kind) {
    case 'set':
      return { kind: 'wrote', revision: rev };
    case 'delete':
    case 'nop':
      return { kind: 'wrote', revision: null };
    case 'get':
      return { kind: 'value', file: rev === 0 || rev === null ? null : { body, revision: rev } };
    case 'stat':
      return toStatResponse(rev ?? 0, len ?? 0);
    case 'rev':
      return { kind: 'revision', revision: rev ?? 0 };
    case 'wait':
      return { kind: 'event', event: toClientEvent(response) };
  }
}

const directoryRev = -2;

function toStatResponse(rev: number, len: number): ClientResponse {
  if (rev === directoryRev) return { kind: 'stat', what: 'directory', revision: 0, count: len };
  if (rev === 0) return { kind: 'stat', what: 'missing', revision: 0, count: 0 };
  return { kind: 'stat', what: 'file', revision: rev, count: len };
}

function toClientEvent({ path, value, rev, flags }: DoozerResponse): ClientEvent {
  const kind = flags === doozerFlags.set ? 'set' : flags === doozerFlags.deleted ? 'delete' : 'nop';
  return { kind, path: path ?? '', body: decodeUtf8(value ?? noBytes), revision: rev ?? 0 };
}

/** Lists a directory or walks a glob with one request per entry, as legacy clients do. */
async function browse(
  connection: SimLegacyConnection,
  asked: ClientRequest & { kind: 'list' | 'walk' },
): Promise<ClientResponse> {
  const { at } = asked;
  const names: string[] = [];
  const files: { path: string; body: string; revision: number }[] = [];
  for (let offset = 0; ; offset++) {
    const response = await connection.send(
      asked.kind === 'list'
        ? { verb: doozerVerbs.GETDIR, path: asked.path, rev: at, offset }
        : { verb: doozerVerbs.WALK, path: asked.glob, rev: at, offset },
    );
    if (response === null) return toUnansweredResponse(asked);
    const { errCode, path, value, rev: revision } = response;
    if (errCode === doozerErrors.RANGE) break;
    if (errCode !== null && errCode !== 0) {
      return { kind: 'refused', code: codes[errCode] ?? 'ERR_UNREACHABLE' };
    }
    names.push(path ?? '');
    files.push({ path: path ?? '', body: decodeUtf8(value ?? noBytes), revision: revision ?? 0 });
  }
  return asked.kind === 'list' ? { kind: 'names', names } : { kind: 'files', files };
}
