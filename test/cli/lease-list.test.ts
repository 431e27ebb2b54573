import { describe, expect, it } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { useRealNode } from './real-node.ts';

const parseLines = (text: string): unknown[] =>
  text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));

describe('on a real node', () => {
  const { client, run, terminal } = useRealNode();

  it('shows a leak of several pages, and the advised command revokes only the leaked leases @slow', async () => {
    const count = limits.keepAliveLeasesMax + 6;
    const grant = () => client().grant(3_600_000, { keep: false });
    const [{ id }] = await Promise.all([grant(), ...Array.from({ length: count - 1 }, grant)]);
    const lock = await client().lock('/lock/a', { lengthMs: 20_000 });

    const listed = parseLines((await run('lease list --json --kind lease')).output);
    expect(listed).toHaveLength(count + 1);
    expect(listed[0]).toEqual({
      ...{ id, kind: 'lease', owner: '', address: '127.0.0.1', lengthMs: 3_600_000 },
      ...{ leftMs: expect.any(Number), files: 0, firstPath: null, etcdId: null },
    });
    expect(listed.at(-1)).toMatchObject({ id: lock.lease.id, files: 1, firstPath: lock.path });
    expect((await run('lease list --length 20s')).output).toMatch(
      /^ID +KIND .*\n\d+ +lease +- +127\.0\.0\.1 +20s +\d+s +1 +\/lock\/a\/\d+\n\nCOUNT/,
    );

    const { output } = await run('lease list --summary');
    expect(output).toMatch(
      new RegExp(`^COUNT.*\n${count + 1} +lease +- +127.0.0.1 +1h0m +${count} `),
    );
    const [, command = ''] = /doozer (lease revoke .*)/.exec(output) ?? [];
    expect((await run(command)).errors).toContain(`${count} leases with 0 files would be revoked`);
    const declining = Object.assign(terminal(), { prompt: async () => 'n' });
    expect(await run(command, declining)).toMatchObject({ status: 2, output: '' });
    expect((await run(`${command} --yes`)).output).toBe(`revoked ${count} leases\n`);
    expect(parseLines((await run('lease list --json --kind lease')).output)).toMatchObject([
      { id: lock.lease.id },
    ]);
    expect(await run(`${command} --yes`)).toMatchObject({ status: 1, output: '' });
    await lock.release();
  });

  it.each([
    ['lease revoke --yes', 127, 'needs an id, or --owner'],
    ['lease revoke --yes --owner=', 2, 'invalid value "" for --owner'],
    ['lease list --from 10.0.0.7:80', 2, 'expected an IP address without a port'],
    ['lease list --kind lock', 2, 'expected lease, session or etcd'],
    ['lease list 7', 127, 'wrong number of arguments'],
    ['lease show', 127, 'wrong number of arguments'],
    ['lease list --owner web', 0, 'no leases found'],
    ['lease grant 1s --length 5s', 2, 'unknown option --length'],
    ['lease revoke 7 --from 10.0.0.7', 127, '--from does not apply'],
  ])('"%s" exits with %i', async (line, status, message) => {
    expect(await run(line)).toMatchObject({ status, errors: expect.stringContaining(message) });
  });
});
