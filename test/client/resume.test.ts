// A listing whose revision is compacted between two pages resumes after the last item that it
// received.
import { expect, test } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { createListing } from '../../src/client/transport/listing.ts';
import { FakeTerminal } from '../cli/fake-terminal.ts';
import { FakeCluster } from './fake-cluster.ts';
import { serve } from './fake-server.ts';
import { World } from './world.ts';

const count = 2500;
const pathAt = (i) => `/d/${10_000 + i}`;

/** Fills the cluster, and compacts the revision of a walk just before its second page. Events remain. */
function interrupt(cluster, meanwhile = () => {}) {
  for (let i = 0; i < count; i++) cluster.set(pathAt(i), 'old');
  const walks = [];
  const [node] = cluster.nodes;
  node.fate = (request) => {
    cluster.oldest = 1;
    if (request.kind !== 'walk') return 'answer';
    walks.push(request.after);
    if (request.after !== null && walks.filter(Boolean).length === 1) {
      meanwhile();
      cluster.oldest = cluster.nop();
    }
    return 'answer';
  };
  return walks;
}

const resumed = [null, pathAt(999), pathAt(999), pathAt(1999)];

async function run(args) {
  const cluster = new FakeCluster();
  const server = await serve(cluster);
  const walks = interrupt(cluster);
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  return { status: await doozer(args, terminal), terminal, cluster, walks };
}

test('follow() resumes an interrupted listing, and its first result is the state at a single revision', async () => {
  const world = new World();
  const { cluster } = world;
  const walks = interrupt(cluster, () => {
    for (const i of [1, 2001]) cluster.set(pathAt(i), 'new');
    for (const i of [2, 2002]) cluster.delete(pathAt(i));
    cluster.set('/d/0', 'new');
  });
  const follow = world.client().follow('/d/*');
  const { value: files } = await follow.next();
  expect(walks).toEqual(resumed);
  expect([...files.keys()].sort()).toEqual(cluster.paths('/d/'));
  const written = [...files.values()].filter((file) => file.text() === 'new');
  expect(written.map(({ path }) => path).sort()).toEqual(['/d/0', pathAt(1), pathAt(2001)]);
  cluster.delete('/d/0');
  expect((await follow.next()).value.has('/d/0')).toBe(false);
  await follow.return();
});

test('del -prefix resumes after its listing is interrupted by a compaction @slow', async () => {
  const { cluster, status, walks } = await run(['del', '-prefix', '-yes', '/d/']);
  expect([status, cluster.paths('/d/')]).toEqual([0, []]);
  // The first listing is for the programs' check, and the last verifies that no file remains.
  expect(walks).toEqual([null, ...resumed, null]);
});

test('find fails when its listing is interrupted by a compaction, and says that its output is incomplete', async () => {
  const { status, terminal } = await run(['find', '/d']);
  expect(status).not.toBe(0);
  expect(terminal.errors).toMatch(/incomplete: it ends after 1001 lines\n.*TOO_LATE/s);
});

test('a listing continues after an empty page', async () => {
  const pages = [[], ['a'], [], ['b']];
  const fetch = async () => ({ at: 1, ageMs: null, items: pages.shift(), more: pages.length > 0 });
  expect(await createListing(fetch, (name) => name, null, 9).toArray()).toEqual(['a', 'b']);
});
