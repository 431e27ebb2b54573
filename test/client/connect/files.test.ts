import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/connect/index.ts';
import { useRealNode } from '../../cli/real-node.ts';
import { withEnoughTime } from '../../support/enough-time.ts';

const node = useRealNode();

describe('set() with a time to live', () => {
  it('outlives its client, and then expires', async () => {
    await withEnoughTime(1000, async (ms) => {
      const writer = await connect(node.address());
      await writer.setJson('/long', 1, { ttl: '1d' });
      const writing = writer.set('/short', '', { ttlMs: ms });
      await writer.close({ drain: true });
      expect(await writing).toBeGreaterThan(0);
    });
    await expect.poll(() => node.client().get('/short')).toBeNull();
    const { lease, leftMs } = await node.client().stat('/long');
    const report = await node.client().lease(lease);
    expect(Math.min(leftMs, report.leftMs)).toBeGreaterThan(80_000_000);
  });

  it('does not adopt the lease of a running program', async () => {
    const other = await connect(node.address());
    await other.set('/held', '', { lease: await other.grant(60_000) });
    await node.client().set('/held', '', { ttl: '1m' });
    await other.close();
    expect(await node.client().get('/held')).not.toBeNull();
  });

  it('applies a condition', async () => {
    const client = node.client();
    const revision = await client.set('/once', 'a', { ifAbsent: true, ttl: '1h' });
    for (const condition of [{ ifAbsent: true }, { ifRevision: revision - 1 }]) {
      await expect(client.set('/once', 'b', { ...condition, ttl: '1h' })).rejects.toMatchObject({
        code: 'ERR_REV_MISMATCH',
      });
    }
    await client.set('/once', 'c', { ifRevision: revision, ttl: '1h' });
    expect((await client.get('/once')).text()).toBe('c');
  });

  it.each([
    [{ ttl: 60 }, 'with a unit'],
    [{ ttl: '60' }, 'with a unit'],
    [{ ttl: null }, 'with a unit'],
    [{ ttl: '367d' }, 'from "1s" to "366d"'],
    [{ ttlMs: 0 }, 'from 1000'],
    [{ ttl: '1s', ttlMs: 1000 }, 'only one of'],
    [{ ttl: '1s', lease: 5 }, 'only one of'],
    [{ TTL: '1s' }, 'did you mean "ttl"?'],
    [{ expiresIn: '1s' }, 'did you mean "ttl"?'],
  ])('rejects %o', async (options, message) => {
    await expect(node.client().set('/bad', '', options)).rejects.toThrow(message);
    expect(await node.client().get('/bad')).toBeNull();
  });
});

it('console.log shows the text of a file, and the bytes of a binary one', async () => {
  await node.fill('/shown', { text: 'grün\n\u001b', binary: Uint8Array.of(0, 255) });
  const [binary, text] = await node.client().walk('/shown/*').toArray();
  expect(inspect({ text })).toContain("body: Uint8Array(7) 'grün\\n\\x1B',");
  expect(inspect(text)).toContain("path: '/shown/text'");
  expect(inspect(binary)).toContain('body: Uint8Array(2) [ 0, 255 ],');
});

it('follow() rejects a directory, but not a missing file', async () => {
  await node.fill('/followed', { a: '' });
  for await (const _ of node.client().follow('/followed/b')) break;
  await expect(node.client().follow('/followed').next()).rejects.toThrow('"/followed/**"?');
  await expect(node.client().follow('/followed/').next()).rejects.toThrow('"/followed/**"?');
});
