// Sends requests to one server, over gRPC or the JSON gateway.
import { Agent, request as httpRequest, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import { text as readText } from 'node:stream/consumers';
import { expect } from 'vitest';
import {
  decodeJson,
  type EtcdError,
  encodeJson,
  type Init,
  type Method,
  type MethodName,
  methods,
  type WatchCreateRequest,
  type WatchResponse,
} from '../../../../../src/protocol/etcd/index.ts';
import { until } from '../../../../support/until.ts';
import { bytes, GrpcClient, GrpcError } from '../support.ts';

/** A response or an error. Over JSON, an error includes its HTTP status. */
type Outcome = { response: object } | { error: EtcdError & { status?: number } };

export type Watch = {
  /** All responses so far, starting with `created`. */
  readonly responses: WatchResponse[];
  /** Resolves once the server has confirmed it. */
  readonly cancel: () => Promise<void>;
};

export type Driver = {
  readonly call: (name: MethodName, request: object, token?: string) => Promise<Outcome>;
  /** Resolves once the server has responded. */
  readonly watch: (request: Init<WatchCreateRequest>) => Promise<Watch>;
  readonly close: () => void;
};

/** All watches share one stream, as they do in etcd's own client. */
export function createGrpcDriver(address: string): Driver {
  const client = new GrpcClient(address);
  const stream = client.stream('watch');
  const listeners = new Map<bigint, (response: WatchResponse) => void>();
  let onCreated = (_: WatchResponse) => {};
  const dispatch = async () => {
    for (;;) {
      const response = await stream.next();
      if (response.created) onCreated(response);
      else listeners.get(response.watchId)?.(response);
    }
  };
  dispatch().catch(() => {});
  const track = (created: WatchResponse): Watch => {
    const { watchId } = created;
    const responses = [created];
    if (created.canceled) return { responses, cancel: async () => {} };
    listeners.set(watchId, (response) => responses.push(response));
    const cancel = () => {
      const { length } = responses;
      stream.send({ cancelRequest: { watchId } });
      return until(() => responses.length > length, `${address} to cancel watch ${watchId}`, 1);
    };
    return { responses, cancel };
  };
  return {
    call: (name, request, token) =>
      client.call(name, request as never, token ? { token } : {}).then(
        (response) => ({ response }),
        (error) => {
          if (!(error instanceof GrpcError)) throw error;
          return { error: { code: error.code, message: error.message } };
        },
      ),
    watch: (createRequest) =>
      new Promise((resolve) => {
        onCreated = (created) => resolve(track(created));
        stream.send({ createRequest });
      }),
    close: () => client.close(),
  };
}

export function createJsonDriver(address: string): Driver {
  const agent = new Agent({ keepAlive: true });
  const post = ({ jsonPaths, request: type }: Method, message: object, token?: string) =>
    new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(
        `http://${address}/v3/${jsonPaths[0]}`,
        { method: 'POST', agent, headers: token ? { authorization: token } : {} },
        resolve,
      )
        .on('error', reject)
        .end(encodeJson(type, message));
    });
  /** Also checks that decoding hides no difference in the JSON, such as an extra field. */
  const decode = ({ response: type }: Method, json: unknown): object => {
    const message = decodeJson(type, bytes(JSON.stringify(json))) as object;
    expect(JSON.parse(encodeJson(type, message))).toEqual(json);
    return message;
  };
  return {
    call: async (name, request, token) => {
      const method: Method = methods[name];
      const response = await post(method, request, token);
      const json = JSON.parse(await readText(response));
      if (response.statusCode !== 200) return { error: { ...json, status: response.statusCode } };
      return { response: decode(method, method.streamsResponses ? json.result : json) };
    },
    watch: async (createRequest) => {
      const body = await post(methods.watch, { createRequest });
      const responses: WatchResponse[] = [];
      await new Promise<void>((resolve) => {
        const lines = createInterface({ input: body });
        lines.on('error', () => {});
        lines.on('line', (line) => {
          responses.push(decode(methods.watch, JSON.parse(line).result) as WatchResponse);
          resolve();
        });
      });
      return { responses, cancel: async () => void body.destroy() };
    },
    close: () => agent.destroy(),
  };
}
