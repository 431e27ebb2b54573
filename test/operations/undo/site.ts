// Calls the operations of undo on a node in memory, which all tests of a file share.
import { afterAll, beforeAll, beforeEach } from 'vitest';
import {
  formatChangeReference,
  parseChangeReference,
  toBinaryString,
  undoActions,
} from '../../../src/base/index.ts';
import { type Client, del, put } from '../../../src/client/connect/index.ts';
import { ChangeLog, toFingerprint } from '../../../src/core/undo/index.ts';
import { isClusterPath } from '../../../src/operations/files/listing.ts';
import { readHistory } from '../../../src/operations/history/retained-history.ts';
import { UndoExecution } from '../../../src/operations/undo/execution.ts';
import { planFromHistory } from '../../../src/operations/undo/from-history.ts';
import { FilePlan } from '../../../src/operations/undo/plan.ts';
import { toChangeTarget, type UndoTarget } from '../../../src/operations/undo/request.ts';
import {
  combineArguments,
  createSelector,
  listSubtreeGlobs,
} from '../../../src/operations/undo/selection.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { rejectUnknownOptions } from '../../support/options.ts';

/** The contents of files by their names in the test's directory. `null` deletes a file. */
type Files = Record<string, string | null>;
/** `paths` are names or globs in the test's directory, where '' is all of it. */
type UndoOptions = {
  to?: number;
  change?: string | number;
  paths?: string[];
  isOnlyDeleted?: boolean;
};

/** In these plans, a stored body is the body itself. */
const bodies = {
  add: async (body) => body,
  read: async (body) => body,
  fingerprint: (body) => toFingerprint(body, toBinaryString),
  close: async () => {},
};

class Site {
  readonly nodes = new TestNodes();
  address = '';
  /** Each test has its own. */
  directory = '';
  /** Names no change, as a program does. */
  program: Client;
  /** Writes for the commands and the web view. */
  user: Client;

  path = (name: string): string => (name === '' ? this.directory : `${this.directory}/${name}`);

  /** Writes as a program, with a request for each file. Returns the last revision. */
  async write(files: Files, client = this.program): Promise<number> {
    let revision = 0;
    for (const [name, body] of Object.entries(files)) {
      const step = body === null ? del(this.path(name)) : put(this.path(name), body);
      ({ revision } = await client.transact({ ifTrue: [step] }));
    }
    return revision;
  }

  /** Makes one change, by default as a command. Returns its id. */
  async change(work: Files | ((user: Client) => Promise<unknown>), purpose = {}): Promise<string> {
    this.user.admin.beginChange({ purpose: { client: 'command', action: 'put', ...purpose } });
    await (typeof work === 'function' ? work(this.user) : this.write(work, this.user));
    return this.user.admin.getChangeId();
  }

  async read(): Promise<Files> {
    const files = await this.program.walk(this.path('**')).toArray();
    return Object.fromEntries(files.map((file) => [this.#toName(file.path), file.text()]));
  }

  select(names = ['']) {
    const paths = names.map(this.path);
    const given = paths.map((path) => ({
      words: [path],
      selectors: (path.includes('*') ? [path] : listSubtreeGlobs(path)).map((glob) =>
        createSelector(glob, isClusterPath),
      ),
      etcdTwins: [],
    }));
    return combineArguments(given, paths);
  }

  async listChanges() {
    const log = new ChangeLog();
    for await (const record of (await readHistory(this.program, this.path('**'), null, false))
      .changes)
      log.add(record);
    return log.finish();
  }

  async planTarget(target: UndoTarget, isOnlyDeleted = false): Promise<FilePlan> {
    const options = { isOneChange: target.change !== null, isOnlyDeleted, isForced: false };
    const plan = new FilePlan(bodies, target.selection, options);
    await planFromHistory(this.program, this.program, target, plan, true);
    return plan;
  }

  /** `skipped` has the reason for each skipped name. */
  async plan(options: UndoOptions) {
    rejectUnknownOptions(options, ['to', 'change', 'paths', 'isOnlyDeleted']);
    const { change, isOnlyDeleted, paths, to } = options;
    const selection = this.select(paths);
    const target: UndoTarget =
      change === undefined
        ? { selection, change: null, target: { kind: 'revision', revision: to } }
        : toChangeTarget(selection, parseChangeReference(String(change)));
    const plan = await this.planTarget(target, isOnlyDeleted);
    const skipped = Object.fromEntries(
      plan.skipped.map(({ file, reason }) => [this.#toName(file.path), reason]),
    );
    return { plan, skipped, target };
  }

  /** Plans an undo and applies it as a command, whose id it adds to the result. */
  async undo(options: UndoOptions) {
    const planned = await this.plan(options);
    const { change } = planned.target;
    const undoes = formatChangeReference(
      change ?? { kind: 'range', first: options.to + 1, last: await this.program.revision() },
    );
    const apply = (user) => new UndoExecution(planned.plan).apply(user, { resumeAdvice: '' });
    return { ...planned, id: await this.change(apply, { action: undoActions.plain, undoes }) };
  }

  #toName = (path: string): string => path.slice(this.directory.length + 1);
}

export function useSite(nodeOptions = {}): Site {
  const site = new Site();
  let directoryCount = 0;
  beforeAll(async () => {
    const node = await site.nodes.start('node', { dataDirectory: null, ...nodeOptions });
    site.address = node.address;
    [site.program, site.user] = [await site.nodes.client(node), await site.nodes.client(node)];
  });
  beforeEach(() => {
    site.directory = `/d${++directoryCount}`;
  });
  afterAll(() => site.nodes.end());
  return site;
}
