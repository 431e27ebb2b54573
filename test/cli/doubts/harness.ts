// Tries each refusal and its nearest correct use on a new cluster, one whose history has expired, and a restored one.
import { afterEach, describe, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { listDoubts } from '../../../src/cli/kit/insistence.ts';
import { runOfflineCommand, TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { rejectUnknownOptions } from '../../support/options.ts';
import { pickColumns } from '../../support/scale.ts';
import { FakeTerminal } from '../fake-terminal.ts';

/** The new value of each path that changes, or `null` if it is deleted. */
type Changes = Record<string, string | null>;

/** A command line, split at spaces if it is a string. A function gets the site. */
type Use = { line; input?: string | Uint8Array; changes: Changes };

export type DoubtCase = Use & {
  doubt: string;
  /** The command's name in the table. */
  command: string;
  /** The exit status after the advice, if it is not 0. */
  status?: number;
  /** The files at the start. */
  files?: Record<string, string>;
  /** Runs before the cluster ages. */
  before?: (site: Site) => Promise<unknown>;
  /** Runs afterwards, and may start programs. */
  after?: (site: Site) => Promise<unknown>;
  /** The nearest use that needs no option. It starts from the same state. */
  correct: Use;
};

const historyRevisions = 30;

export class Site {
  readonly nodes = new TestNodes();
  daemon;
  client;

  async start(options = {}): Promise<void> {
    this.daemon = await this.nodes.start('node', { minVoters: 1, ...options });
    this.client = await this.nodes.client(this.daemon);
  }

  /** Runs `doozer` as a script does, without a terminal. */
  async run(line, input: string | Uint8Array = '') {
    const given = typeof line === 'function' ? await line(this) : line;
    const words = typeof given === 'string' ? given.split(' ') : given;
    const terminal = new FakeTerminal(input, { DOOZER_URI: this.daemon.address });
    const status = await doozer(words, terminal);
    return { words, status, output: terminal.output, errors: terminal.errors };
  }

  async readAll(): Promise<Record<string, string>> {
    const files = {};
    for await (const { path, body } of this.client.walk('/**'))
      if (!path.startsWith('/ctl/')) files[path] = Buffer.from(body).toString();
    return files;
  }

  async expireHistory(): Promise<void> {
    for (let i = 0; i <= historyRevisions; i++) await this.client.set('/filler', `${i}`);
    await this.client.delete('/filler');
  }

  /** Starts a new epoch, as every recovery does. Revisions then start above 10^9. */
  async restore(): Promise<void> {
    await this.client.close();
    await this.daemon.stop();
    const { status, errors } = await runOfflineCommand(
      'new-epoch',
      '--yes',
      this.nodes.data('node'),
    );
    expect([status, errors]).toEqual([0, '']);
    await this.start({ listen: this.daemon.address });
  }
}

/** Returns a function that creates a site, which ends with the test. */
export function useSites() {
  const sites: Site[] = [];
  afterEach(() => Promise.all(sites.splice(0).map(({ nodes }) => nodes.end())));
  return async (kind: string, { files = {}, before, after }: Partial<DoubtCase>) => {
    const site = new Site();
    sites.push(site);
    await site.start(kind === 'expired' ? { historyRevisions, eventSeconds: 0 } : {});
    for (const [path, body] of Object.entries(files)) await site.client.set(path, body);
    await before?.(site);
    if (kind === 'expired') await site.expireHistory();
    if (kind === 'restored') await site.restore();
    await after?.(site);
    return site;
  };
}

async function expectChanges(site: Site, changes: Changes, run: () => Promise<void>) {
  const expected = Object.entries({ ...(await site.readAll()), ...changes });
  await run();
  expect(await site.readAll()).toEqual(
    Object.fromEntries(expected.filter(([, it]) => it !== null)),
  );
}

/** Returns the option for insisting that a refusal names, as words. */
export function findAdvisedOption(errors: string, command: string): string[] {
  const advised = listDoubts(command)
    .map(({ advice }) => advice)
    .filter((advice) => errors.includes(advice));
  expect([...new Set(advised)], errors).toHaveLength(1);
  if (advised[0] !== '--force') expect(errors).not.toContain('--force');
  return advised[0].split(' ');
}

export function testDoubts(cases: readonly DoubtCase[]): void {
  const createSite = useSites();
  for (const [row, one] of cases.entries()) {
    const names = 'doubt command files before after correct line input changes status'.split(' ');
    rejectUnknownOptions(one, names);
    const { doubt, command, correct } = one;
    const kinds = ['new', ...pickColumns(['expired', 'restored'], row)];
    describe.each(kinds)(`${command}, ${doubt}, on a cluster that is %s`, (kind) => {
      const tier = kind === 'new' ? '' : ' @slow';
      test(`refuses, and its advice makes only the intended change${tier}`, async () => {
        const site = await createSite(kind, one);
        let refusal;
        await expectChanges(site, {}, async () => {
          refusal = await site.run(one.line, one.input);
        });
        expect(refusal.status, refusal.errors).not.toBe(0);
        const option = findAdvisedOption(refusal.errors, command);
        expect(option.join(' ')).toBe(
          listDoubts(command).find(({ name }) => name === doubt).advice,
        );
        await expectChanges(site, one.changes, async () => {
          const { status, errors } = await site.run([...refusal.words, ...option], one.input);
          expect(status, errors).toBe(one.status ?? 0);
        });
      });

      test(`accepts the nearest correct use${tier}`, async () => {
        const site = await createSite(kind, one);
        await expectChanges(site, correct.changes, async () => {
          const { status, errors } = await site.run(correct.line, correct.input);
          expect(status, errors).toBe(0);
        });
      });
    });
  }
}
