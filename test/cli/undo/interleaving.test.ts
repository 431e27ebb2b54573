// Interleaves the commands of several clients on one machine, and compares their hints with a model.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import { createPrng, limits } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer.ts';
import { put } from '../../../src/client/connect/index.ts';
import { Requests } from '../../../src/client/transport/requests.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { scale } from '../../support/scale.ts';
import { eventually } from '../../support/until.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const nodes = new TestNodes();
afterEach(async () => {
  vi.restoreAllMocks();
  await nodes.end();
});

const writeKinds = new Set(['set', 'delete', 'deleteTree', 'transact', 'count']);
const commandsPerSeed = 8;
const undosPerSeed = 2;

type Version = { body: string; revision: number };
type Command = { line: string; hint?: string };
type Write = { command: Command; path: string; before: string | undefined };

/** Learns who wrote what by reading all files after each request, and so never sees an id. */
class Scenario {
  readonly writes: Write[] = [];
  readonly commands: Command[] = [];
  files = new Map<string, Version>();
  readonly #running: Command[] = [];
  #isInterleaving = true;

  constructor(
    readonly root: string,
    readonly prng,
    readonly address: string,
    readonly worker,
  ) {}

  async aroundWrite<T>(send: () => Promise<T>): Promise<T> {
    const command = this.#running.at(-1);
    if (command === undefined) return send();
    if (this.#isInterleaving && this.#running.length === 1 && this.prng.below(3) === 0)
      await this.runRandom();
    try {
      return await send();
    } finally {
      const before = this.files;
      const found = await this.worker.walk(`${this.root}/**`).toArray();
      this.files = new Map(found.map((f) => [f.path, { body: f.text(), revision: f.revision }]));
      for (const path of new Set([...before.keys(), ...this.files.keys()])) {
        if (before.get(path)?.revision !== this.files.get(path)?.revision)
          this.writes.push({ command, path, before: before.get(path)?.body });
      }
    }
  }

  async #run(line: string, work: (command: Command) => Promise<unknown>): Promise<void> {
    const command = { line };
    this.commands.push(command);
    this.#running.push(command);
    await work(command);
    this.#running.pop();
  }

  async runLine(line: string, input = ''): Promise<string> {
    const terminal = new FakeTerminal(input, { DOOZER_URI: this.address });
    await this.#run(line, async (command) => {
      await doozer(line.split(' '), terminal);
      command.hint = /to undo this, run: doozer (.*)/.exec(terminal.errors)?.[1];
    });
    return terminal.errors;
  }

  #pick = (items) => items[this.prng.below(items.length)];
  #directory = () => `${this.root}/${this.#pick('abc')}`;
  #file = () => `${this.#directory()}/${this.#pick('uvwxyz')}`;
  #value = () => `v${this.prng.below(4)}`;
  #document = () =>
    JSON.stringify(
      Object.fromEntries(
        [...'uvwxyz'].filter(() => this.prng.below(3) > 0).map((name) => [name, this.#value()]),
      ),
    );

  async fill(): Promise<void> {
    for (const name of 'ab') await this.runLine(`import ${this.root}/${name}`, this.#document());
  }

  runRandom(): Promise<unknown> {
    const { worker } = this;
    return this.#pick([
      () => this.runLine(`import ${this.#directory()} --yes`, this.#document()),
      () => this.runLine(`import ${this.#directory()} --prune --yes`, this.#document()),
      () => this.runLine(`rm -r ${this.#directory()}`),
      () => this.runLine(`del --prefix ${this.#directory()}/`),
      () => this.runLine(`cp -rT ${this.#directory()} ${this.#directory()}`),
      () => this.runLine(`mv -T ${this.#directory()} ${this.#directory()}`),
      () => this.runLine(`put ${this.#file()} ${this.#value()}`),
      () => this.#run('set', () => worker.set(this.#file(), this.#value())),
      () => this.#run('set', () => worker.set(this.#file(), this.#value())),
      () => this.#run('delete', () => worker.delete(this.#file())),
    ])();
  }

  /** Runs the hint of a random command that has written something. Returns the notices, if there is one. */
  async checkRandomHint(): Promise<string | null> {
    this.#isInterleaving = false;
    const candidates = this.commands.filter(
      (one) => one.hint && this.writes.some(({ command }) => command === one),
    );
    if (candidates.length === 0) return null;
    const target = this.#pick(candidates);
    const expected = toBodies(this.files);
    for (const { path } of this.writes.filter(({ command }) => command === target)) {
      const writes = this.writes.filter((write) => write.path === path);
      const since = writes.slice(writes.findIndex(({ command }) => command === target));
      if (!since.every(({ command }) => command === target)) continue;
      if (since[0].before === undefined) delete expected[path];
      else expected[path] = since[0].before;
    }
    const notices = await this.runLine(`${target.hint} --yes`);
    expect(toBodies(this.files), `${target.line}, undone with ${target.hint}`).toEqual(expected);
    return notices;
  }
}

const toBodies = (files: Map<string, Version>) =>
  Object.fromEntries([...files].map(([path, { body }]) => [path, body]));

it.each([
  ['history', scale(400, 10)],
  ['backup', scale(60, 4)],
])(
  "a hint reverts exactly its command's writes, from the %s",
  async (source, seedCount) => {
    const url = nodes.data('store');
    const program = join(import.meta.dirname, '../../../bin/doozerd.js');
    const keep = { everyMs: 1e9, dailyMs: 1e9 };
    const historyRevisions = 100;
    if (source === 'backup') {
      mkdirSync(url);
      await doozer(['backup', 'init', url], new FakeTerminal(''));
    }
    const daemon = await nodes.start('a', {
      minVoters: 1,
      ...(source === 'history'
        ? { dataDirectory: null, eventSeconds: 3600 }
        : {
            backup: { url, keyFile: null, everyMs: 50, keep, program },
            historyRevisions,
            eventSeconds: 0,
          }),
    });
    const worker = await nodes.client(daemon);
    // Commands then need several requests, between which other clients write.
    vi.spyOn(limits, 'transactionOperationsMax', 'get').mockReturnValue(4);
    vi.spyOn(limits, 'deleteTreeStepFilesMax', 'get').mockReturnValue(2);
    let active: Scenario | undefined;
    const { runCall } = Requests.prototype;
    vi.spyOn(Requests.prototype, 'runCall').mockImplementation(function (request, call) {
      const send = () => runCall.call(this, request, call);
      return active && writeKinds.has(request.kind) ? active.aroundWrite(send) : send();
    });

    const scenarios = Array.from(
      { length: seedCount },
      (_, seed) => new Scenario(`/seed${seed}`, createPrng(seed), daemon.address, worker),
    );
    for (active of scenarios) {
      await active.fill();
      for (let n = 0; n < commandsPerSeed; n++) await active.runRandom();
    }
    if (source === 'backup') {
      const after = await worker.revision();
      for (let n = 0; n <= historyRevisions; n += 4)
        await worker.transact({ ifTrue: [...'abcd'].map((name) => put(`/filler/${name}`, '')) });
      const query = { glob: '/**', unit: 'revision', after, includesBodies: false };
      await eventually(() => expect(worker.admin.history(query)).rejects.toThrow('does not reach'));
      await eventually(async () => {
        const terminal = new FakeTerminal('');
        expect(await doozer(['backup', 'get', url, '/filler/a'], terminal)).toBe(0);
      });
    }
    let count = 0;
    for (active of scenarios) {
      for (let n = 0; n < undosPerSeed; n++)
        if ((await active.checkRandomHint())?.includes(`from the ${source}`)) count++;
    }
    expect(count).toBeGreaterThanOrEqual(seedCount);
  },
  scale(900_000, 120_000),
);
