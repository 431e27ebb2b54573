// Runs random commands and undos of several clients on one machine, and predicts the result of each undo.

import { expect } from 'vitest';
import { formatChangeId } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { describeAction } from '../../../src/core/undo/index.ts';
import { planUndo } from '../../../src/operations/undo/one-change.ts';
import { FakeTerminal } from '../fake-terminal.ts';

/** `authors` are the commands whose result this is. The model never compares values to find them. */
type Version = { body: string | undefined; authors: Command[] };
type Write = { before: Version; isInterrupted: boolean };
export type Command = {
  line: string;
  isMine: boolean;
  client: 'command' | 'program' | 'web';
  /** True for a forced undo that overwrote a later write. */
  isForced?: boolean;
  firstRevision?: number;
  writes: Map<string, Write>;
  target?: Command;
  id?: string;
  hint?: string;
  revision?: number;
};

export class Scenario {
  readonly commands: Command[] = [];
  /** The number of undone files, by what had happened to them since the command. */
  readonly counts = { untouched: 0, restored: 0, changed: 0, forced: 0 };
  /** How often the model knew what --last must do. */
  readonly lastCounts = { chosen: 0, refused: 0 };
  readonly #versions = new Map<string, Version>();
  readonly #lastWriters = new Map<string, Command>();
  readonly #running: Command[] = [];
  #files = new Map<string, { body: string; revision: number }>();
  #isUndoing = false;

  constructor(
    readonly root: string,
    readonly prng,
    readonly node: { address: string; webAddress?: string },
    readonly worker,
  ) {}

  get bodies(): Record<string, string> {
    return Object.fromEntries([...this.#files].map(([path, { body }]) => [path, body]));
  }

  /** Learns who wrote what by reading all files after each request. */
  async aroundWrite<T>(send: () => Promise<T>, id: string | null): Promise<T> {
    const command = this.#running.at(-1);
    if (command === undefined) return send();
    if (!this.#isUndoing && this.#running.length === 1 && this.prng.below(6) === 0)
      await this.runRandom(false);
    try {
      return await send();
    } finally {
      command.id = id ?? command.id;
      const before = this.#files;
      const found = await this.worker.walk(`${this.root}/**`).toArray();
      this.#files = new Map(found.map((f) => [f.path, { body: f.text(), revision: f.revision }]));
      for (const path of new Set([...before.keys(), ...this.#files.keys()])) {
        const file = this.#files.get(path);
        if (before.get(path)?.revision === file?.revision) continue;
        command.revision = await this.worker.revision();
        command.firstRevision ??= command.revision;
        if (!this.#isUndoing)
          this.#recordWrite(command, path, { body: file?.body, authors: [command] });
      }
    }
  }

  #getVersion(path: string): Version {
    return this.#versions.get(path) ?? { body: undefined, authors: [] };
  }

  #recordWrite(command: Command, path: string, after: Version): void {
    const [known, current] = [command.writes.get(path), this.#getVersion(path)];
    const isInterrupted =
      known !== undefined && (known.isInterrupted || !current.authors.includes(command));
    command.writes.set(path, { before: known?.before ?? current, isInterrupted });
    this.#versions.set(path, after);
    this.#lastWriters.set(path, command);
  }

  async #run(
    line: string,
    isMine: boolean,
    client: Command['client'],
    work: (command: Command) => Promise<unknown>,
  ) {
    const command: Command = { line, isMine, client, writes: new Map() };
    this.commands.push(command);
    this.#running.push(command);
    await work(command);
    this.#running.pop();
    return command;
  }

  async #runCli(line: string, input = ''): Promise<FakeTerminal> {
    const terminal = new FakeTerminal(input, { DOOZER_URI: this.node.address });
    await doozer(line.split(' '), terminal);
    return terminal;
  }

  #runLine = (line: string, isMine: boolean, input = '') =>
    this.#run(line, isMine, 'command', async (command) => {
      command.hint = findHint((await this.#runCli(line, input)).errors);
    });

  pick = (items) => items[this.prng.below(items.length)];
  #directory = () => `${this.root}/${this.pick('abc')}`;
  #file = () => `${this.#directory()}/${this.pick('wxyz')}`;
  #value = () => this.pick(['v0', 'v1', 'v2', 'a value that is long enough to be hashed']);
  #document = () =>
    JSON.stringify(
      Object.fromEntries(
        [...'wxyz'].filter(() => this.prng.below(3) > 0).map((name) => [name, this.#value()]),
      ),
    );

  /** Writes the initial files, and forgets who did. */
  async fill(): Promise<void> {
    for (const name of 'ab')
      await this.#runLine(`import ${this.root}/${name}`, false, this.#document());
    this.commands.length = 0;
  }

  runRandom(isMine: boolean): Promise<unknown> {
    const { worker } = this;
    const run = (line: string, input = '') => this.#runLine(line, isMine, input);
    if (this.prng.below(isMine ? 6 : 3) === 0)
      return isMine ? this.#editOnWeb() : this.#writeWithAnyId();
    if (!isMine && this.prng.below(3) > 0)
      return this.#run('program', false, 'program', () =>
        this.prng.below(3) > 0
          ? worker.set(this.#file(), this.#value())
          : worker.delete(this.#file()),
      );
    return this.pick([
      () => run(`import ${this.#directory()} --yes`, this.#document()),
      () => run(`import ${this.#directory()} --prune --yes`, this.#document()),
      () => run(`rm -r ${this.#directory()}`),
      () => run(`del --prefix ${this.#directory()}/ --yes`),
      () => run(`cp -rT ${this.#directory()} ${this.#directory()}`),
      () => run(`mv -T ${this.#directory()} ${this.#directory()}`),
      () => run(`mv -T ${this.#file()} ${this.#file()}`),
      () => run(`put ${this.#file()} ${this.pick(['v0', 'v1'])}`),
    ])();
  }

  async #post(url: string, headers, body, id: string) {
    const init = {
      method: 'POST',
      headers: { ...headers, 'doozer-change': id },
      body: JSON.stringify(body),
    };
    const response = await this.aroundWrite(() => fetch(url, init), id);
    expect(await response.json()).toMatchObject({ succeeded: true });
  }

  #postOnWeb = (purpose: string, body, id: string) =>
    this.#post(
      `http://${this.node.webAddress}/$api/v1/transaction`,
      { 'doozer-console': '1', 'doozer-purpose': purpose },
      body,
      id,
    );

  #setAnyFile = () => ({ ifTrue: [{ operation: 'set', path: this.#file(), body: this.#value() }] });

  async #editOnWeb() {
    const id = formatChangeId(await this.worker.revision(), this.prng.below(2 ** 31));
    return this.#run('web edit', true, 'web', () =>
      this.#postOnWeb('action=edit', this.#setAnyFile(), id),
    );
  }

  async #writeWithAnyId() {
    const { prng } = this;
    const nonce = prng.below(16) * 2 ** 28 + prng.below(2 ** 28);
    const id = formatChangeId(await this.worker.revision(), nonce);
    const url = `http://${this.node.address}/v1/transaction`;
    return this.#run(`program ${id}`, false, 'program', () =>
      this.#post(url, {}, this.#setAnyFile(), id),
    );
  }

  #describe = (notices: string) =>
    `${this.commands.map(({ line }) => line).join('\n')}\n${notices}`;

  /** Checks that --last chooses only commands, and never passes over the user's latest action. */
  async checkLast(): Promise<void> {
    const { errors } = await this.#runCli(`undo ${this.root} --last --dry-run`);
    const id = /the last command is change ([^,]+)/.exec(errors)?.[1];
    const changes = this.listUndoable().sort((a, b) => a.firstRevision - b.firstRevision);
    expect(
      changes.find((change) => change.id === id)?.client ?? 'command',
      this.#describe(errors),
    ).toBe('command');
    const latest = changes.findLast(({ client }) => client !== 'program');
    const isInForce = ([path, write]) =>
      !write.isInterrupted && this.#getVersion(path).authors.includes(latest);
    if (latest === undefined || ![...latest.writes].some(isInForce)) return;
    if (
      latest.target
        ? latest.isForced && latest.target.client === 'command'
        : latest.client === 'web'
    ) {
      expect([id, errors], this.#describe(errors)).toEqual([
        undefined,
        expect.stringContaining(latest.id),
      ]);
      this.lastCounts.refused++;
    } else if (!latest.target) {
      expect(id, this.#describe(errors)).toBe(latest.id);
      this.lastCounts.chosen++;
    }
  }

  /** Checks how the list describes the latest undo and its target. */
  async checkList(): Promise<void> {
    const undo = this.commands.at(-1);
    if (undo.target === undefined || undo.writes.size === 0) return;
    const { output } = await this.#runCli(`undo ${this.root} --json`);
    const rows = output.match(/.+/g).map((line) => JSON.parse(line));
    const find = ({ id }) => rows.find((row) => row.id === id);
    const { client, target, writes } = undo;
    expect([find(undo), find(target)], this.#describe(output)).toMatchObject([
      { client, undoes: target.id, undone: 'none' },
      { undone: writes.size === target.writes.size ? 'all' : expect.stringMatching(/some|all/) },
    ]);
  }

  /** The commands and undos that have written something. */
  listUndoable = (): Command[] => this.commands.filter(({ id, revision }) => id && revision);

  /** Returns true if an undo of `command` needs --force for some file. */
  isOverwritten = (command: Command): boolean =>
    [...command.writes].some(([path, { before }]) => {
      const { authors, body } = this.#getVersion(path);
      return !authors.includes(command) && body !== before.body;
    });

  /** Undoes `target`, and compares the files and the report with the model. Returns the notices. */
  async undo(
    target: Command,
    isMine: boolean,
    usesWeb: boolean,
    isForced = false,
  ): Promise<string> {
    const before = this.bodies;
    const line = `${target.hint ?? `undo --change ${target.id}`} --yes${isForced ? ' --force' : ''}`;
    let notices = '';
    let skipped: string[] = [];
    this.#isUndoing = true;
    const undo = await this.#run(
      `${isForced ? 'forced ' : ''}undo of (${target.line})`,
      isMine,
      usesWeb ? 'web' : 'command',
      async (command) => {
        if (usesWeb) skipped = await this.#undoOnWeb(target);
        else {
          const { errors, output } = await this.#runCli(line);
          [notices, command.hint] = [errors, findHint(errors)];
          skipped = output.match(/(?<=^skip )[^:]+/gm) ?? [];
        }
      },
    );
    this.#isUndoing = false;
    undo.target = target;
    const undos = this.commands.filter((command) => command.target === target);

    const [expected, expectedSkips] = [{ ...before }, [] as string[]];
    for (const [path, write] of target.writes) {
      const isInForce = !write.isInterrupted && this.#getVersion(path).authors.includes(target);
      const isUntouched = this.#lastWriters.get(path) === target;
      this.counts[isInForce ? (isUntouched ? 'untouched' : 'restored') : 'changed'] += 1;
      const { authors, body } = write.before;
      const isOverwritten = isForced && !isInForce && before[path] !== body;
      const isWritten = isInForce || isOverwritten;
      this.counts.forced += Number(isOverwritten);
      undo.isForced ||= isOverwritten;
      if (isWritten) this.#recordWrite(undo, path, { body, authors: [...authors, ...undos] });
      if (isWritten && body === undefined) delete expected[path];
      else if (isWritten) expected[path] = body;
      else if (before[path] !== body) expectedSkips.push(path);
    }
    const story = this.#describe(notices);
    expect([this.bodies, skipped.sort()], story).toEqual([expected, expectedSkips.sort()]);
    if (!usesWeb) {
      expect(/anyway.*(--force|--allow later-writes)/.test(notices), story).toBe(
        skipped.length > 0,
      );
      if (skipped.length > 0) expect(notices, story).not.toContain('doozer: undone');
    }
    return notices;
  }

  /** Checks that the page's plan is the command's, and applies it. Returns the skipped paths. */
  async #undoOnWeb({ id, writes }: Command): Promise<string[]> {
    const { changes } = await this.worker.admin.history({
      glob: `${this.root}/**`,
      unit: 'revision',
      after: Number.parseInt(id, 10),
      includesBodies: false,
    });
    const first = changes.find(({ source }) => source?.tag === id).revision;
    const { bodies, change, plan } = await planUndo(this.worker, this.root, first);
    const samples = plan.changes.map((file) => ({ ...file, action: describeAction(file) }));
    const skips = plan.skipped.map(({ file, reason }) => ({ ...file, reason }));
    const toText = (version) =>
      version ? Buffer.from(bodies.get(version.body)).toString() : undefined;

    const { output } = await this.#runCli(`undo --change ${id} --dry-run --json`);
    const toLine = ({ action, path, reason }) => `${reason ?? action} ${path}`;
    const lines = (output.match(/.+/g) ?? []).map((text) => toLine(JSON.parse(text)));
    expect([...samples, ...skips].map(toLine).sort()).toEqual(lines.sort());
    for (const { current, past, path } of [...samples, ...skips])
      expect([toText(current), toText(past)]).toEqual([
        this.bodies[path],
        writes.get(path).before.body,
      ]);

    const undoId = formatChangeId(await this.worker.revision(), first);
    for (const { current: now, past, path } of [
      ...plan.listSteps().map(({ file }) => file),
      ...plan.rewrites,
    ]) {
      const current = now?.revision ?? 0;
      const bodyBase64 = past && Buffer.from(bodies.get(past.body)).toString('base64');
      const body = {
        compares: [{ compare: 'changed', path, revision: current }],
        ifTrue: [
          bodyBase64 === null ? { operation: 'del', path } : { operation: 'set', path, bodyBase64 },
        ],
      };
      await this.#postOnWeb(`action=undo&undoes=${change.id}`, body, undoId);
    }
    return skips.map(({ path }) => path);
  }
}

const findHint = (errors: string) => /to undo this, run: doozer (.*)/.exec(errors)?.[1];
