// Data directories that were corrupted while their node was down: how the node reacts and what it
// reports.

import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { until } from '../../support/until.ts';
import { runOfflineCommand, slots, TestNodes } from './support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

function flip(path: string, ...offsets: number[]): void {
  const bytes = readFileSync(path);
  for (const at of offsets) bytes[at] = (bytes[at] ?? 0) ^ 4;
  writeFileSync(path, bytes);
}

/** Returns one digest of all files under a directory. */
function digestDirectory(directory: string): string {
  const hash = createHash('sha256');
  for (const name of readdirSync(directory, { recursive: true }).map(String).sort()) {
    const path = join(directory, name);
    hash.update(`${name}\0`);
    if (statSync(path).isFile()) hash.update(readFileSync(path));
  }
  return hash.digest('hex');
}

const stateSlots = [40, 4096 + 40] as const;
/** Returns an offset in the last non-zero record, which is the commit record of the last sync. */
const lastRecord = (path: string): number =>
  readFileSync(path).findLastIndex((byte) => byte !== 0) - 4;

describe('a node that lost its vote and term', () => {
  test('rejoins under a new id through the members listed in its log @slow', async () => {
    const daemons = await nodes.voters(3, { silenceMs: 1000 });
    const [first, , last] = daemons;
    const client = await nodes.client(first);
    const before = await slots(client);
    await client.set('/kept', 'x', { ifAbsent: true });
    await last.stop();
    flip(join(nodes.data('2'), 'state'), ...stateSlots);
    const back = await nodes.start('2', { silenceMs: 1000 });
    const own = await (await nodes.client(back)).self();
    expect(before).not.toContain(own);
    expect(existsSync(join(nodes.data('2'), 'aside/1/state'))).toBe(true);
    await until(
      async () => (await slots(client)).includes(own),
      'the new id has replaced the old voter',
    );
    expect(await (await nodes.client(back)).get('/kept')).not.toBeNull();
  });

  test('prints the command to run if it knows no other member, and leaves the directory unchanged', async () => {
    await (await nodes.start('0')).stop();
    flip(join(nodes.data('0'), 'state'), ...stateSlots);
    await expect(nodes.start('0')).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
      message: expect.stringMatching(
        /"state" at byte 0: expected the term and vote of this node, found .*; the term and vote of this node are lost.*no other member is known.*doozerd --cluster test --data-dir \S+ --join HOST:PORT/,
      ),
    });
    expect(existsSync(join(nodes.data('0'), 'aside'))).toBe(false);
    expect(existsSync(join(nodes.data('0'), 'rejoin'))).toBe(false);
  });

  test('does not set its data aside if the nodes that respond belong to a different cluster', async () => {
    await (await nodes.start('0')).stop();
    const other = await nodes.start('other');
    flip(join(nodes.data('0'), 'state'), ...stateSlots);
    await expect(nodes.start('0', { attach: [other.address] })).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
      message: expect.stringContaining('belongs to another cluster'),
    });
    expect(existsSync(join(nodes.data('0'), 'aside'))).toBe(false);
  });

  test('does not set its data aside if the nodes that respond are in an earlier epoch @slow', async () => {
    await (await nodes.start('0')).stop();
    cpSync(nodes.data('0'), nodes.data('earlier'), { recursive: true });
    expect((await runOfflineCommand('new-epoch', '--yes', nodes.data('0'))).status).toBe(0);
    await (await nodes.start('0')).stop();
    const earlier = await nodes.start('earlier');
    flip(join(nodes.data('0'), 'state'), ...stateSlots);
    await expect(nodes.start('0', { attach: [earlier.address] })).rejects.toMatchObject({
      code: 'ERR_DISK_CORRUPT',
      message: expect.stringMatching(/belongs to another cluster, \w+, epoch 1\b/),
    });
    expect(existsSync(join(nodes.data('0'), 'aside'))).toBe(false);
  });
});

describe('a sole voter that lost acknowledged entries', () => {
  test('refuses to start until the operator discards the lost entries', async () => {
    const daemon = await nodes.start('0');
    const client = await nodes.client(daemon);
    for (let i = 0; i < 3; i++) await client.set(`/${i}`, 'x', { ifAbsent: true });
    await daemon.stop();
    const segment = join(nodes.data('0'), 'log/00000001.seg');
    // Corrupt the sync before the last one. A sole voter treats damage to the last one as a torn
    // write.
    const commit = lastRecord(segment);
    flip(segment, commit - 400);
    const refusal = expect.stringMatching(
      /this node is the only voter, and it acknowledged entries up to index \d+ of term \d+ but its log ends at index \d+ .* "doozerd new-epoch DIR"/,
    );
    await expect(nodes.start('0')).rejects.toMatchObject({ message: refusal });
    await expect(nodes.start('0')).rejects.toMatchObject({ message: refusal });
    const checked = await runOfflineCommand('check', nodes.data('0'));
    expect(checked.status).toBe(2);
    expect(checked.output).toMatch(/suspect up to index \d+ of term \d+/);
    const given = await runOfflineCommand('new-epoch', '--yes', nodes.data('0'));
    expect(given.status).toBe(0);
    expect(given.output).toMatch(
      /^holds .*once had entries up to index \d+ of term \d+, which are lost/m,
    );
    const again = await nodes.start('0');
    // The revision is beyond any that a client saw for the lost writes.
    expect(
      await (await nodes.client(again)).set('/after', 'x', { ifAbsent: true }),
    ).toBeGreaterThan(1e9);
  });
});

describe('doozerd check', () => {
  test('reports an intact directory as text and as JSON without modifying it', async () => {
    await (await nodes.start('0')).stop();
    const before = digestDirectory(nodes.data('0'));
    const asText = await runOfflineCommand('check', nodes.data('0'));
    expect(asText).toMatchObject({ status: 0, errors: '' });
    expect(asText.output).toMatch(/^folder +\S+: sound\nnode +\S{16} of cluster "test"/);
    const asJson = await runOfflineCommand('check', '--json', nodes.data('0'));
    expect(asJson.status).toBe(0);
    expect(JSON.parse(asJson.output)).toMatchObject({
      verdict: 'sound',
      clusterName: 'test',
      vows: { term: 2, boot: 1, suspect: null },
      segments: [{ path: 'log/00000001.seg', from: { index: 0, term: 0 } }],
      problems: [],
    });
    expect(digestDirectory(nodes.data('0'))).toBe(before);
  });

  test('reports damage with the file, offset, expected and actual contents, and advice @slow', async () => {
    await (await nodes.start('0')).stop();
    flip(join(nodes.data('0'), 'state'), stateSlots[0]);
    // Simulate a failing disk, on which the lock cannot be read.
    mkdirSync(join(nodes.data('0'), 'lock'));
    const before = digestDirectory(nodes.data('0'));
    const one = await runOfflineCommand('check', nodes.data('0'));
    expect(one.status).toBe(1);
    expect(one.output).toMatch(
      /problem +state at byte 0: expected the term and vote of this node, found checksum/,
    );
    expect(one.output).toContain('the other slot is intact');
    flip(join(nodes.data('0'), 'state'), stateSlots[1]);
    const both = await runOfflineCommand('check', '--json', nodes.data('0'));
    expect(both.status).toBe(2);
    expect(JSON.parse(both.output)).toMatchObject({
      verdict: 'unusable',
      problems: [{ file: 'state', offset: 0, verdict: 'unusable' }],
    });
    flip(join(nodes.data('0'), 'state'), ...stateSlots);
    flip(join(nodes.data('0'), 'state'), stateSlots[0]);
    expect(digestDirectory(nodes.data('0'))).toBe(before);
  });

  test('reports that a node is using the directory', async () => {
    await nodes.start('0');
    expect(await runOfflineCommand('check', nodes.data('0'))).toMatchObject({
      status: 2,
      output: '',
      errors: expect.stringMatching(
        /a node is running on .*process \d+ holds it, on host .*; stop /,
      ),
    });
  });

  test('does not create a missing directory, and recognises one that is not a data directory', async () => {
    const nowhere = join(nodes.folder, 'nowhere');
    expect(await runOfflineCommand('check', nowhere)).toMatchObject({
      status: 2,
      errors: expect.stringContaining('it does not exist'),
    });
    expect(existsSync(nowhere)).toBe(false);
    const empty = await runOfflineCommand('check', nodes.folder);
    expect(empty.status).toBe(2);
    expect(empty.output).toContain('this is not a data directory');
  });

  test.each([[[]], [['--json']], [['a', 'b']], [['-x', 'a']]])(
    'prints the usage for the arguments %j',
    async (args) => {
      expect(await runOfflineCommand('check', ...args)).toMatchObject({
        status: 2,
        errors: expect.stringContaining('usage: doozerd check [--json] DIR'),
      });
    },
  );
});
