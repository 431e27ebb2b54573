// The connections of one client, in every protocol. Each opens at its first use.
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import { GrpcClient } from '../../../firedrills/support/etcd/grpc-client.ts';
import {
  decodeDoozerResponse,
  doozerVerbs,
  emptyDoozerRequest,
  encodeDoozerRequest,
} from '../../../src/protocol/legacy/index.ts';
import { connectTo } from './rig.ts';

export class Visitor {
  readonly node;
  readonly secret;
  readonly #name;
  readonly #opened = new Map();
  readonly #closers = [];

  constructor(node, secret, name) {
    this.node = node;
    this.secret = secret;
    this.#name = name.slice(-60);
  }

  /** Returns the result of `open`, which runs once for each key. */
  keep(key, open, close) {
    if (!this.#opened.has(key)) {
      const opened = open();
      this.#opened.set(key, opened);
      this.#closers.unshift(async () => close(await opened));
    }
    return this.#opened.get(key);
  }

  native() {
    const open = () => connectTo(this.node.listen, this.secret, { client: this.#name });
    return this.keep('native', open, (client) => client.close());
  }

  etcd() {
    const open = () =>
      new GrpcClient(this.node.etcd).logIn(this.secret.includes('.') ? 'app' : 'root', this.secret);
    return this.keep('etcd', open, (client) => client.close());
  }

  /** Sends a request such as `GET /livez`. `port` is one of the node's ports, or an address. */
  async open(port, line, { body, headers, statuses = [200, 201, 204] } = {}) {
    const agent = this.keep(
      'http',
      () => new Agent({ keepAlive: true }),
      (one) => one.destroy(),
    );
    const [method, target] = line.split(' ');
    const all = {
      authorization: `Bearer ${this.secret}`,
      'user-agent': this.#name,
      'doozer-console': '1',
      ...headers,
    };
    const sent = request(`http://${this.node[port] ?? port}${target}`, {
      method,
      agent,
      headers: all,
    });
    const [response] = await once(sent.end(body), 'response');
    if (statuses.includes(response.statusCode)) return response;
    throw new Error(`${line} returned ${response.statusCode}: ${await text(response)}`);
  }

  async http(port, line, options = {}) {
    return text(await this.open(port, line, options));
  }

  /** `receive` resolves with the next message that contains a text. */
  async openWebSocket(port, path) {
    const socket = new WebSocket(`ws://${this.node[port]}${path}`, {
      headers: { authorization: `Bearer ${this.secret}` },
    });
    const receive = (part = '') =>
      new Promise((resolve, reject) => {
        const onClose = (_, reason) => reject(new Error(`${path} was closed: ${reason}`));
        const onMessage = (message) => {
          if (!message.includes(part)) return;
          socket.off('message', onMessage).off('close', onClose);
          resolve(message);
        };
        socket.on('message', onMessage).on('close', onClose);
      });
    await once(socket, 'open');
    return { send: (message) => socket.send(message), receive, close: () => socket.terminate() };
  }

  async legacy(verb, fields = {}) {
    const [host, port] = this.node.listen.split(':');
    const socket = this.keep(
      'legacy',
      () => connect(Number(port), host),
      (one) => one.destroy(),
    );
    socket.write(
      encodeDoozerRequest({ ...emptyDoozerRequest, tag: 1, verb: doozerVerbs[verb], ...fields }),
    );
    const [frame] = await once(socket, 'data');
    const response = decodeDoozerResponse(frame.subarray(4));
    if (response.errCode !== null)
      throw new Error(`${verb} failed with ${response.errCode} ${response.errDetail}`);
    return response;
  }

  async close() {
    this.#opened.clear();
    for (const close of this.#closers.splice(0)) await close();
  }
}
