import { createSocket } from 'node:dgram';
import { nowMs, pause } from '../wait.ts';

/** The timeout of most system resolvers. */
const timeoutMs = 5000;
const queriesPerSecond = 100;
const types = { A: 1, SRV: 33 };

type PendingQuery = { readonly atMs: number; isAnswered: boolean };

/** Sends 100 DNS queries per second for one name, each to all gateways at once. */
export class DnsLoad {
  count = 0;
  /** Queries that no gateway answered in time. */
  unanswered = 0;
  /** Responses with NXDOMAIN or without records. */
  negative = 0;
  readonly #name: Buffer;
  readonly #ports: readonly number[];
  readonly #socket = createSocket('udp4');
  readonly #pending = new Map<number, PendingQuery>();
  readonly #running: Promise<void>;
  #isOver = false;

  constructor(ports: readonly number[], name: string) {
    this.#ports = ports;
    const labels = name.split('.').map((label) => [Buffer.of(label.length), Buffer.from(label)]);
    this.#name = Buffer.concat([...labels.flat(), Buffer.of(0)]);
    this.#socket.on('message', (answer) => this.#onResponse(answer));
    // A closed port causes an error. Ignore it, because the other gateway answers.
    this.#socket.on('error', () => {});
    this.#running = this.#run();
  }

  /** Stops sending, and waits until every query is answered or has timed out. */
  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running;
    this.#socket.close();
  }

  async #run(): Promise<void> {
    const startMs = nowMs();
    while (!this.#isOver || this.#pending.size > 0) {
      const due = ((nowMs() - startMs) / 1000) * queriesPerSecond;
      while (!this.#isOver && this.count < due) this.#sendQuery(this.count++);
      for (const [id, { atMs, isAnswered }] of this.#pending) {
        if (!isAnswered && nowMs() - atMs < timeoutMs) continue;
        if (!isAnswered) this.unanswered++;
        this.#pending.delete(id);
      }
      await pause(5);
    }
  }

  #sendQuery(n: number): void {
    const id = n % 65_536;
    const type = n % 2 === 0 ? types.A : types.SRV;
    // One question with recursion desired, as resolvers send it.
    const head = Buffer.of(id >> 8, id & 255, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0);
    const question = Buffer.concat([head, this.#name, Buffer.of(0, type, 0, 1)]);
    this.#pending.set(id, { atMs: nowMs(), isAnswered: false });
    for (const port of this.#ports) this.#socket.send(question, port, '127.0.0.1');
  }

  #onResponse(answer: Buffer): void {
    const code = answer.readUInt8(3) & 15;
    const answers = answer.readUInt16BE(6);
    const question = this.#pending.get(answer.readUInt16BE(0));
    if (code === 3 || (code === 0 && answers === 0)) this.negative++;
    // Any other response code means that this gateway has no answer, so a resolver would try the
    // next one.
    else if (code === 0 && question !== undefined) question.isAnswered = true;
  }
}
