import { describe, expect, it } from 'vitest';
import { locateCluster } from '../../../src/client/discovery/index.ts';
import { codeOf, World } from '../world.ts';

describe('locate()', () => {
  it('returns the addresses that a cluster has announced', async () => {
    const world = new World();
    world.cluster.set('/ctl/ns/prod/A', '10.0.0.1:8046');
    world.cluster.set('/ctl/ns/prod/B', '10.0.0.2\n');
    world.cluster.set('/ctl/ns/prod/C', 'not an address');
    world.cluster.set('/ctl/ns/other/D', '10.0.0.9:8046');
    expect(await locateCluster(world.client(), 'prod')).toEqual(['10.0.0.1:8046', '10.0.0.2:8046']);
  });

  it.each(['prod', 'no such', 'a/b', '*', ''])('fails for the unknown cluster %j', async (name) => {
    const world = new World();
    world.cluster.set('/ctl/ns/other/A', '10.0.0.1:8046');
    expect(await codeOf(locateCluster(world.client(), name))).toBe('ERR_UNREACHABLE');
  });
});
