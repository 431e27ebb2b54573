import { beforeEach, describe, expect, test } from 'vitest';
import { utf8 } from '../../../../src/base/index.ts';
import { type BootClient, readBootRecords } from '../../../../src/client/discovery/index.ts';
import { claimBootstrap } from '../../../../src/server/lifecycle/index.ts';
import { FakeBoot, FakeBootClient } from '../../../support/fake-boot.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

let clock: FakeClock;
let boot: FakeBoot;
let fake: FakeBootClient;
let client: BootClient;
/** Runs between any two steps of a claim. */
let between: () => void;
beforeEach(() => {
  clock = new FakeClock();
  boot = new FakeBoot();
  between = () => {};
  fake = new FakeBootClient(boot, clock, async () => between());
  client = fake.asClient;
});

const self = { clusterName: 'x', id: 'SELF', address: 's:1', hasDataDirectory: true };
const [bootPath, markPath] = ['/ctl/boot/x', '/ctl/kept/x/SELF'];

function write(path: string, body: string, lease = 0): void {
  const put = { kind: 'set', path, body: utf8(body), rev: -1, lease } as const;
  expect(boot.transact([], [put as never], new Set())).toBe(true);
}

describe('claimBootstrap()', () => {
  test('writes a permanent entry and a boot file that expires with the process', async () => {
    const claim = await claimBootstrap(client, self, []);
    expect(claim?.isValid()).toBe(true);
    expect([boot.isThere(bootPath), boot.isThere(markPath)]).toEqual([true, true]);
    fake.dies();
    await clock.advance(60_000);
    expect([boot.isThere(bootPath), boot.isThere(markPath)]).toEqual([false, true]);
    expect(claim?.isValid()).toBe(true);
  });

  test('writes no permanent entry for a node without a data directory, whose claim expires with the lease', async () => {
    const claim = await claimBootstrap(client, { ...self, hasDataDirectory: false }, []);
    expect(claim?.isValid()).toBe(true);
    fake.stillFor(60_000);
    await clock.advance(60_000);
    expect([boot.isThere(bootPath), boot.isThere(markPath)]).toEqual([false, false]);
    expect(claim?.isValid()).toBe(false);
  });

  test('fails while another node is bootstrapping', async () => {
    write(bootPath, 'OTHER');
    expect(await claimBootstrap(client, self, [])).toBe(null);
    expect(boot.isThere(markPath)).toBe(false);
  });

  test.each(['/ctl/kept/x/OTHER', '/ctl/ns/x/OTHER'])(
    'fails and deletes its boot file if %s was created after the node last read the boot cluster',
    async (path) => {
      write(path, 'o:1');
      expect(await claimBootstrap(client, self, [])).toBe(null);
      expect([boot.isThere(path), boot.isThere(markPath)]).toEqual([true, false]);
      expect(boot.isThere(bootPath)).toBe(false);
    },
  );

  test('deletes the entries of vanished nodes', async () => {
    write('/ctl/kept/x/OTHER', 'o:1');
    write('/ctl/kept/y/OTHER', 'o:1');
    const { nodesWithData } = await readBootRecords(client, 'x');
    expect(nodesWithData).toMatchObject([
      { nodeId: 'OTHER', address: 'o:1', clusterId: null, isLeased: false },
    ]);
    expect(await claimBootstrap(client, self, nodesWithData)).not.toBe(null);
    expect(boot.isThere('/ctl/kept/x/OTHER')).toBe(false);
    expect(boot.isThere('/ctl/kept/y/OTHER')).toBe(true);
  });

  test('fails if a node that seemed to have vanished announces a new address before its entry is deleted', async () => {
    const path = '/ctl/kept/x/OTHER';
    for (let step = 1; ; step++) {
      boot = new FakeBoot();
      write(path, 'o:1');
      between = () => {};
      const racing = new FakeBootClient(boot, clock, async () => between()).asClient;
      const { nodesWithData } = await readBootRecords(racing, 'x');
      let steps = 0;
      let hasMoved = false;
      between = () => {
        if (++steps !== step || !boot.isThere(path)) return;
        write(path, 'o:2');
        hasMoved = true;
      };
      const claim = await claimBootstrap(racing, self, nodesWithData);
      expect({ step, isClaimed: claim !== null }).toEqual({ step, isClaimed: !hasMoved });
      if (!hasMoved) {
        expect(step).toBeGreaterThan(5);
        return;
      }
      expect(boot.isThere(path)).toBe(true);
    }
  });

  test('fails if the process stalls beyond its lease at any step', async () => {
    let steps = 0;
    between = () => {
      steps++;
    };
    await claimBootstrap(client, self, []);
    const all = steps;
    // The last two steps follow the final transaction, when the claim is already won.
    for (let step = 1; step < all - 1; step++) {
      boot = new FakeBoot();
      fake = new FakeBootClient(boot, clock, async () => {
        if (++steps !== step) return;
        fake.stillFor(60_000);
        for (const lease of [1, 2]) boot.endLease(lease);
        write(bootPath, 'OTHER');
        write('/ctl/kept/x/OTHER', 'o:1');
      });
      steps = 0;
      expect({ step, claim: await claimBootstrap(fake.asClient, self, []) }).toEqual({
        step,
        claim: null,
      });
      expect(boot.isThere(markPath)).toBe(false);
    }
  });
});
