import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { ServiceTable } from '../../../src/core/services/index.ts';

const lengthMs = 10_000;

/**
 * Builds a table from short file names: `web/a` is instance `a` of `web`, and `web/a.weight` is its
 * weight.
 */
function tableOf(files: Record<string, unknown>) {
  const table = new ServiceTable();
  const fileOf = (name: string, content: unknown, lease = 7) => {
    const text = typeof content === 'string' ? content : JSON.stringify(content);
    return { path: `/service/${name}`, body: utf8(text), lease, atMs: 5 };
  };
  const set = (name: string, content: unknown, lease?: number) =>
    table.set(fileOf(name, content, lease));
  for (const [name, content] of Object.entries(files)) set(name, content);
  return {
    table,
    set,
    gone: (name: string, nowMs: number) => table.delete(`/service/${name}`, nowMs),
    replace: (files: Record<string, unknown>, nowMs: number) =>
      table.replace(
        Object.entries(files).map(([name, content]) => fileOf(name, content)),
        nowMs,
      ),
    answering: (nowMs = 0, service = 'web') =>
      table.endpoints(service, nowMs)?.map(({ address, weight }) => `${address}*${weight}`) ?? null,
  };
}
const at = (last: number, more: object = {}) => ({ address: `10.0.0.${last}:80`, ...more });

describe('endpoint selection', () => {
  it('keeps cached endpoints when unchanged files are delivered again after an outage', () => {
    const files = { 'web/a': at(1), 'web/b': at(2), 'db/a': at(3) };
    const { replace, table } = tableOf(files);
    const before = table.endpoints('web', 0);
    expect(replace({ ...files, 'db/a': at(4) }, 1)).toEqual(new Set(['db']));
    expect(table.endpoints('web', 1)).toBe(before);
    expect(table.endpoints('db', 1)).toMatchObject([{ address: '10.0.0.4:80' }]);
  });

  it('prefers passing instances, falls back to failing ones, and excludes draining ones', () => {
    const { answering, set } = tableOf({
      'web/a': at(1),
      'web/b': at(2, { state: 'failing' }),
      'web/c': at(3, { state: 'draining' }),
    });
    expect(answering()).toEqual(['10.0.0.1:80*100']);
    set('web/a', at(1, { state: 'failing' }));
    expect(answering()).toEqual(['10.0.0.1:80*100', '10.0.0.2:80*100']);
    set('web/a', at(1, { state: 'draining' }));
    set('web/b', at(2, { state: 'draining' }));
    expect(answering()).toEqual([]);
    expect(answering(0, 'mail')).toBe(null);
  });

  it('usable() includes failing instances, and falls back to a deleted one if no other has the tag', () => {
    const { gone, set, table } = tableOf({
      'web/a': at(1, { state: 'failing', tags: ['blue'] }),
      'web/b': at(2, { tags: ['green'] }),
    });
    const blue = (nowMs: number) =>
      table.usableEndpoints('web', nowMs, 'blue')?.map(({ address }) => address);
    expect(table.usableEndpoints('web', 0, null)).toHaveLength(2);
    expect([blue(0), table.endpoints('web', 0)]).toMatchObject([['10.0.0.1:80'], [{ id: 'b' }]]);
    set('web/c', at(3, { tags: ['blue'] }));
    expect(blue(0)).toEqual(['10.0.0.1:80', '10.0.0.3:80']);
    set('web/a', at(1, { state: 'draining', tags: ['blue'] }));
    gone('web/a', 0);
    gone('web/c', 0);
    expect(blue(1)).toEqual(['10.0.0.3:80']);
    expect(blue(lengthMs)).toEqual([]);
  });

  it('merges instances with the same address, preferring draining, then passing', () => {
    const { answering, set, table } = tableOf({
      'web/a': at(1, { state: 'failing', tags: ['of-a'] }),
      'web/b': at(1, { tags: ['of-b'] }),
    });
    expect(answering()).toEqual(['10.0.0.1:80*100']);
    expect(table.endpoints('web', 0)?.[0]).toMatchObject({ id: 'b', tags: ['of-b'] });
    set('web/c', { address: '[::ffff:10.0.0.1]:80', state: 'draining' });
    expect(answering()).toEqual([]);
  });

  it('never uses an instance whose port is taken, which leaves others at its address alone', () => {
    const { answering, gone, set, table } = tableOf({
      'web/a': at(1, { state: 'failing', portTaken: true }),
    });
    expect([answering(), table.findInstanceAddress('web', 'a')]).toEqual([[], null]);
    set('web/b', at(1, { state: 'failing' }));
    expect(answering()).toEqual(['10.0.0.1:80*100']);
    gone('web/a', 0);
    expect(table.instances('web')).toMatchObject([{ id: 'b' }]);
  });

  it('applies weights, and excludes an instance with weight 0', () => {
    const { answering, gone, set } = tableOf({
      'web/a': at(1),
      'web/b': at(2),
      'web/a.weight': '0',
    });
    expect(answering()).toEqual(['10.0.0.2:80*100']);
    set('web/b.weight', ' 25\r\n');
    expect(answering()).toEqual(['10.0.0.2:80*25']);
    set('web/b.weight', 'much');
    gone('web/a.weight', 0);
    expect(answering()).toEqual(['10.0.0.1:80*100', '10.0.0.2:80*100']);
  });

  it('ignores a file without a lease unless it is static', () => {
    const { answering, set, table } = tableOf({});
    set('web/a', at(1), 0);
    set('web/b', at(2, { static: true }), 0);
    expect(answering()).toEqual(['10.0.0.2:80*100']);
    expect(table.instances('web')[0]?.trouble).toContain('it has no lease');
    // Nodes of earlier releases do not report the lease.
    set('web/a', at(1), null);
    expect(answering()).toEqual(['10.0.0.1:80*100', '10.0.0.2:80*100']);
  });
});

describe('when all instances disappear', () => {
  it('keeps the endpoints for one more lease length', () => {
    const { answering, gone, table } = tableOf({ 'web/a': at(1), 'web/b': at(2) });
    gone('web/a', 1000);
    expect(answering(1000)).toEqual(['10.0.0.2:80*100']);
    gone('web/b', 2000);
    expect(answering(2000)).toEqual(['10.0.0.1:80*100', '10.0.0.2:80*100']);
    expect(table.nextChangeAtMs('web')).toBe(1000 + lengthMs);
    expect(answering(1000 + lengthMs)).toEqual(['10.0.0.2:80*100']);
    expect(answering(2000 + lengthMs)).toBe(null);
    expect(table.fileCount).toBe(0);
  });

  it('also keeps them when a newly bootstrapped cluster has no files yet', () => {
    const { answering, replace } = tableOf({ 'web/a': at(1) });
    expect([...replace({}, 5000)]).toEqual(['web']);
    expect(answering(5000)).toEqual(['10.0.0.1:80*100']);
    replace({ 'web/x': at(9) }, 6000);
    expect(answering(6000)).toEqual(['10.0.0.9:80*100']);
  });

  it('drops draining and singleton instances immediately', () => {
    const { answering, gone, set } = tableOf({ 'web/a': at(1), 'shop/a': at(2, { single: true }) });
    set('web/a', at(1, { state: 'draining' }));
    gone('web/a', 0);
    gone('shop/a', 0);
    expect(answering()).toBe(null);
    expect(answering(0, 'shop')).toBe(null);
  });
});

describe('instance file validation', () => {
  it.each([
    ['web/a', 'hello', 'it is not valid JSON'],
    ['web/a', [], 'it is not a JSON object'],
    ['web/a', {}, '"address" is missing'],
    ['web/a', { address: 'db:80' }, 'must be an IP address and a port'],
    ['web/a', { address: '10.0.0.1' }, 'must be an IP address and a port'],
    ['web/a', { address: '10.0.0.01:80' }, 'must be an IP address and a port'],
    ['web/a', at(1, { tags: 'blue' }), '"tags" must be a list of strings'],
    ['web/a', at(1, { ports: { x: 99_999 } }), '"ports" must be'],
    ['web/a', at(1, { state: 'up' }), '"state" must be one of'],
    ['web/Big', at(1), '"Big" is not a valid name: it may contain only a-z'],
    ['web/a', { ...at(1), meta: { x: 'y'.repeat(17_000) } }, 'it has more than'],
  ])('ignores %s containing %j and gives the reason', (name, content, reason) => {
    const { answering, table } = tableOf({ [name]: content });
    expect(answering()).toEqual([]);
    expect(table.instances('web')[0]?.trouble).toContain(reason);
  });

  it('accepts a byte order mark and Windows line endings', () => {
    const { answering } = tableOf({ 'web/a': `\ufeff{\r\n "address": " 10.0.0.1:80 "\r\n}\r\n` });
    expect(answering()).toEqual(['10.0.0.1:80*100']);
  });
});
