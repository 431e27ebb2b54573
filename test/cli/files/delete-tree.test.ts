import { beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { type FakeServer, serve } from '../../client/fake-server.ts';
import { FakeTerminal } from '../fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

/** `answer` simulates the user's reply to a prompt. Without it, the session is not interactive. */
async function run(words: string[], answer?: (question: string) => string) {
  const terminal = Object.assign(
    new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` }),
    answer && { prompt: async (question: string) => answer(question) },
  );
  const status = await doozer(['del', '-recursive', ...words], terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

const fill = (count: number): void => {
  for (let i = 0; i < count; i++) cluster.set(`/d/${i % 7}/${i}`, 'x');
};
const deletions = () => cluster.events.filter(({ kind }) => kind === 'delete').length;

describe('doozer del --recursive', () => {
  it('asks for confirmation with the file count, and deletes the files atomically', async () => {
    fill(20);
    cluster.set('/e');
    const questions: string[] = [];
    const answer = (typed: string) => (question: string) => {
      questions.push(question);
      return typed;
    };
    const no = { status: 2, output: '', errors: 'doozer: nothing was changed\n' };
    expect(await run(['/d'], answer('\n'))).toEqual(no);
    expect(deletions()).toBe(0);
    const entries = cluster.state.appliedIndex;
    const yes = {
      status: 0,
      output: '',
      errors: expect.stringMatching(
        /^doozer: to undo this, run: doozer undo \/d --change 21:\w{8}\ndoozer: 20 files deleted\n$/,
      ),
    };
    expect(await run(['/d/'], answer('y\n'))).toEqual(yes);
    expect(questions).toEqual(new Array(2).fill('Delete 20 files at /d? [y/N] '));
    expect(deletions()).toBe(20);
    // One log entry deletes the files, and two more open and close the session.
    expect(cluster.state.appliedIndex - entries).toBe(3);
    expect(cluster.textAt('/e')).toBe('');
  });

  it('requires --yes without a terminal', async () => {
    fill(300);
    const refused = await run(['/d']);
    expect(refused).toMatchObject({ status: 2, output: '' });
    expect(refused.errors).toMatch(/^Error: .*300 files at \/d, in 3 steps.*; add --yes/);
    expect((await run(['-yes', '-json', '/d'])).output).toBe(
      '{"path":"/d","deleted":300,"changed":[]}\n',
    );
    expect(deletions()).toBe(300);
    expect(await run(['-yes', '/d'])).toMatchObject({
      status: 0,
      errors: 'doozer: no files at /d\n',
    });
  });

  it('keeps and reports files that were written concurrently', async () => {
    fill(5);
    const left = await run(['/d'], () => {
      cluster.set('/d/3/3', 'new');
      return 'yes';
    });
    expect(left).toMatchObject({ status: 1 });
    expect(left.errors).toMatch(/4 files deleted\n.*because of a concurrent write: \/d\/3\/3\n/);
    expect(cluster.textAt('/d/3/3')).toBe('new');
    const added = await run(['/d'], () => {
      cluster.set('/d/later');
      return 'y';
    });
    expect(added).toMatchObject({ status: 1 });
    expect(added.errors).toContain('"doozer find /d" lists them');
  });

  it('deletes nothing if a file is newer than the given revision', async () => {
    fill(5);
    const newer = await run(['-yes', '/d', '4']);
    expect(newer).toMatchObject({ status: 1, errors: expect.stringContaining('REV_MISMATCH') });
    expect(deletions()).toBe(0);
    expect(await run(['-yes', '/d', '5'])).toMatchObject({ status: 0 });
  });

  it('never deletes files in /ctl', async () => {
    cluster.set('/ctl/x');
    cluster.set('/a');
    expect(await run(['-yes', '/ctl'])).toMatchObject({ status: 2 });
    expect(await run(['-yes', '/ctl/x'])).toMatchObject({ status: 2 });
    expect(await run(['-yes', '/'])).toMatchObject({ status: 0 });
    expect([cluster.textAt('/ctl/x'), cluster.textAt('/a')]).toEqual(['', null]);
  });
});
