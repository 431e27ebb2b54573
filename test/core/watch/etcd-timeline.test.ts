import { expect, test } from 'vitest';
import { unstatedPurpose } from '../../../src/base/index.ts';
import { EtcdTimeline } from '../../../src/core/watch/etcd-timeline.ts';

test("keeps a change's purpose without its message", () => {
  const purpose = { ...unstatedPurpose, action: 'put' };
  const tag = { tag: '1:0000000a', purpose: { ...purpose, message: 'why' } };
  const timeline = new EtcdTimeline(10);
  const commits = [{ by: null, wallSeconds: 0, treeRevision: 5, tag }];
  timeline.resetTo({ etcd: { revision: 3 }, revision: 5 }, { commits, lastMixedRevision: 0 });
  expect(timeline.at(3).tag).toEqual({ tag: tag.tag, purpose });
});
