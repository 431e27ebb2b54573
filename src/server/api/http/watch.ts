import { limits } from '../../../base/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import type { NativeReply } from '../../../protocol/native/index.ts';
import { Parts } from './answer.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { eachPage } from './read.ts';
import { problemOf } from './session.ts';
import { endOf, type Form, formFor, type Mark } from './watch-forms.ts';

const nothing = () => {};
/** Effectively unlimited, because socket backpressure limits the watch instead. */
const credits = Number.MAX_SAFE_INTEGER;
/** A client that reads nothing for this many heartbeats is disconnected. */
const beatsMissedMax = 3;

/** Handles GET /v1/watch, which streams changes to the client. */
export async function watch(exchange: Exchange): Promise<void> {
  const { parameters, request } = exchange;
  const form = formFor(request);
  const waitMs = parameters.duration('wait', 0, limits.httpWaitMsMax);
  const from = await beginning(exchange);
  await new Watch(exchange, form, parameters.text('glob') ?? '/**', waitMs).run(from);
}

/** Returns the last revision that the client has seen, or `null` if it needs a full listing. */
async function beginning({ parameters, request, session }: Exchange): Promise<number | null> {
  const now = async () =>
    (await session.ask({ kind: 'rev', tag: session.tag() })).revision as number;
  const last = request.headers['last-event-id'];
  const id = typeof last === 'string' && last !== '' ? last : parameters.text('from');
  if (id === null) return now();
  const [, cluster, digits] = /^(?:(.+)-)?([0-9]{1,16})$/.exec(id) ?? [];
  if (digits === undefined && id !== last) {
    const what = 'an id from this cluster, a revision, or 0 for all files';
    throw new Problem('ERR_BAD_ARGUMENT', `"from" must be ${what}, not "${id.slice(0, 80)}"`);
  }
  const revision = Number(digits ?? 0);
  if (revision === 0 || (cluster !== undefined && cluster !== session.cluster)) return null;
  // A bare revision that this cluster has not reached yet must come from another cluster.
  return cluster !== undefined || revision <= (await now()) ? revision : null;
}

class Watch {
  readonly #exchange: Exchange;
  readonly #form: Form;
  readonly #glob: string;
  /** The long-poll timeout, or `null` to stream indefinitely. */
  readonly #waitMs: number | null;
  readonly #parts: Parts;
  /** The client has been sent every change up to this revision. */
  #told = 0;
  #beat: Timer | null = null;
  #missed = 0;
  /** Ends the watch with an error, or with `null` when a long poll is complete. */
  #over: (why: Problem | null) => void = nothing;

  constructor(exchange: Exchange, form: Form, glob: string, waitMs: number | null) {
    this.#exchange = exchange;
    this.#form = form;
    this.#glob = glob;
    this.#waitMs = waitMs;
    // Without this header, nginx would buffer the whole response.
    this.#parts = new Parts(exchange.response, form.type, { 'x-accel-buffering': 'no' });
  }

  async run(from: number | null): Promise<void> {
    const { connection, response } = this.#exchange;
    const { clock } = connection;
    const end = this.#waitMs === null ? null : clock.after(this.#waitMs, () => this.#over(null));
    this.#beat = clock.after(limits.httpBeatMs, this.#sayBeat);
    const clean = () => {
      end?.cancel();
      this.#beat?.cancel();
      connection.watches(null);
    };
    response.once('close', clean);
    // A client that reads steadily is alive, even if it cannot keep up.
    response.on('drain', () => {
      this.#missed = 0;
    });
    connection.watches(() => this.#over(new Problem('ERR_STOPPED', 'This node is shutting down')));
    try {
      const why = await this.#go(from);
      if (why !== null && !response.headersSent) throw why;
      const mark: Mark = why === null ? { event: 'current', revision: this.#told } : endOf(why);
      this.#parts.end(this.#form.mark(mark, this.#id));
    } finally {
      clean();
    }
  }

  /** Resolves with the error that ended the watch, or `null` when a long poll is complete. */
  async #go(from: number | null): Promise<Problem | null> {
    for (let next = from; ; next = null) {
      if (next === null) {
        await this.#tellAll();
        if (this.#waitMs !== null) return null;
      } else this.#told = next;
      const why = await this.#follow();
      if (why?.code !== 'ERR_COMPACTED') return why;
    }
  }

  /** Sends all matching files, for a client that cannot catch up from the history. */
  async #tellAll(): Promise<void> {
    const { session } = this.#exchange;
    for (;;) {
      const { revision } = await session.ask({ kind: 'rev', tag: session.tag() });
      // A client that is disconnected during the listing must start again.
      this.#told = 0;
      // Sent with the first files, so that an invalid glob can still get an error status.
      let next = this.#form.mark({ event: 'forgotten', revision }, this.#id);
      const tell = (files: string) => {
        const text = next + files;
        next = '';
        return this.#write(text);
      };
      try {
        await eachPage(this.#exchange, this.#glob, revision, this.#form.file, tell);
      } catch (error) {
        if (error instanceof Problem && error.code === 'ERR_COMPACTED') continue;
        throw error;
      }
      this.#told = revision;
      if (this.#waitMs === null) next += this.#form.mark({ event: 'current', revision }, this.#id);
      await this.#write(next);
      return;
    }
  }

  /** Streams the changes after the last revision sent. */
  async #follow(): Promise<Problem | null> {
    const { response, session } = this.#exchange;
    const tag = session.tag();
    const why = await new Promise<Problem | null>((resolve) => {
      this.#over = (reason) => {
        this.#over = nothing;
        resolve(reason);
      };
      const [glob, from] = [this.#glob, this.#told + 1];
      session.watch({ kind: 'watch', tag, glob, from, credits, previous: false }, this.#hear);
      const isOver = this.#over === nothing;
      // Confirm that the watch has started, and send its position.
      if (!isOver && this.#waitMs === null && !response.headersSent) {
        void this.#write(this.#form.beat(this.#id));
      }
    });
    session.unwatch(tag);
    return why;
  }

  readonly #hear = (reply: NativeReply): void => {
    // The watch has ended. The client gets any remaining events with its next request.
    if (this.#over === nothing) return;
    if (reply.kind === 'error') return this.#over(problemOf(reply));
    if (reply.kind !== 'events') return;
    const { events: happened, progress } = reply;
    this.#told = progress;
    if (happened.length === 0) return;
    const { connection, session } = this.#exchange;
    const texts = happened.map((event) => connection.texts.of(this.#form, event, session));
    void this.#write(texts.join(''));
    if (this.#waitMs !== null) this.#over(null);
  };

  readonly #sayBeat = (): void => {
    const { connection, request } = this.#exchange;
    this.#missed = connection.room ? 0 : this.#missed + 1;
    if (this.#missed >= beatsMissedMax) return void request.socket.destroy();
    try {
      if (this.#waitMs === null && connection.room) void this.#write(this.#form.beat(this.#id));
    } catch (error) {
      return connection.threw(error);
    }
    this.#beat = connection.clock.after(limits.httpBeatMs, this.#sayBeat);
  };

  #write(text: string): Promise<void> | null {
    const written = this.#parts.write(text);
    this.#exchange.connection.wrote();
    return written;
  }

  get #id(): string {
    return this.#exchange.session.placeOf(this.#told);
  }
}
