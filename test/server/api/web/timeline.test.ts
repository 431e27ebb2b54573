import { expect, test } from 'vitest';
import { Histogram, limits } from '../../../../src/base/index.ts';
import { SampleRing } from '../../../../src/server/api/web/samples.ts';
import { type ClusterObservation, Timeline } from '../../../../src/server/api/web/timeline.ts';

const initial: ClusterObservation = {
  self: 'BBBB2222',
  isCurrent: true,
  isReachableById: new Map([['AAAA1111', true]]),
  leader: 'AAAA1111',
  term: 3,
  members: new Map([
    ['AAAA1111', { part: 'voter', address: 'a:1' }],
    ['BBBB2222', { part: 'voter', address: 'b:1' }],
  ]),
  holderBySlot: new Map([
    ['0', 'AAAA1111'],
    ['1', 'BBBB2222'],
  ]),
  alarms: [],
};

test('records the replacement of a voter and a leader change', () => {
  const timeline = new Timeline(0);
  const observe = (scene: ClusterObservation, nowMs: number): string[] => {
    const before = timeline.entries(nowMs).length;
    timeline.observe(scene, nowMs);
    return timeline
      .entries(nowMs)
      .slice(before)
      .map(({ text }) => text);
  };
  expect(observe(initial, 0)).toEqual(['a:1 (AAAA) is the leader in term 3']);
  expect(observe(initial, 1000)).toEqual([]);
  const alone: ClusterObservation = {
    ...initial,
    members: new Map([...initial.members].slice(0, 1)),
    holderBySlot: new Map([...initial.holderBySlot, ['1', '']]),
    alarms: ['slot-empty'],
  };
  expect(observe(alone, 2000)).toEqual([
    'b:1 (BBBB) was removed',
    'slot 1 was emptied',
    'alarm slot-empty raised',
  ]);
  const joined: ClusterObservation = {
    ...alone,
    members: new Map([...alone.members, ['CCCC3333', { part: 'spare', address: 'c:1' }]]),
  };
  expect(observe(joined, 3000)).toEqual(['c:1 (CCCC) joined as a spare']);
  const filled: ClusterObservation = {
    ...joined,
    members: new Map([...alone.members, ['CCCC3333', { part: 'voter', address: 'c:1' }]]),
    holderBySlot: new Map([...alone.holderBySlot, ['1', 'CCCC3333']]),
    alarms: [],
  };
  expect(observe(filled, 4000)).toEqual([
    'c:1 (CCCC) was promoted to voter',
    'slot 1 was taken by c:1 (CCCC)',
    'alarm slot-empty cleared',
  ]);
  expect(observe({ ...filled, leader: null, term: 4 }, 5000)).toEqual([
    'a:1 (AAAA) is no longer the leader',
  ]);
  expect(observe({ ...filled, leader: 'CCCC3333', term: 4 }, 6000)).toEqual([
    'c:1 (CCCC) is the leader in term 4',
  ]);
  expect(
    timeline
      .entries(10_000)
      .map(({ agoMs }) => agoMs)
      .at(0),
  ).toBe(10_000);
});

function listEvents(...changes: Partial<ClusterObservation>[]): string[] {
  const timeline = new Timeline(0);
  for (const change of changes) timeline.observe({ ...initial, ...change }, 0);
  return timeline.entries(0).map(({ text }) => text);
}
const elected = 'a:1 (AAAA) is the leader in term 3';

test('does not record the old changes that a starting node applies', () => {
  const starting = { isCurrent: false, leader: null, holderBySlot: new Map() };
  const old = new Map([['CCCC3333', { part: 'voter', address: 'c:1' }]]);
  expect(listEvents({ ...starting, members: old }, starting, {}, {})).toEqual([elected]);
});

test('records no change of leader after a follower has only lost contact', () => {
  const lost = { leader: null, isReachableById: new Map([['AAAA1111', false]]) };
  expect(listEvents({}, lost, lost, {})).toEqual([
    elected,
    'this node lost contact with a:1 (AAAA)',
    'this node reaches a:1 (AAAA) again',
  ]);
});

test.each([[[{ leader: null, term: 4 }]], [[]]])(
  'dates the loss of a leader when it happened, although only a later term proves it (%#)',
  (election) => {
    const timeline = new Timeline(0);
    const changes = [{}, { leader: null }, { leader: null, alarms: ['disk-low'] }, ...election];
    for (const [i, change] of changes.entries()) timeline.observe({ ...initial, ...change }, i);
    timeline.observe({ ...initial, term: 4 }, 10);
    expect(timeline.entries(10).slice(1, 3)).toMatchObject([
      { text: 'a:1 (AAAA) is no longer the leader', agoMs: 9 },
      { text: 'alarm disk-low raised', agoMs: 8 },
    ]);
  },
);

test('retains only the latest entries', () => {
  const timeline = new Timeline(0);
  for (let term = 1; term <= 2 * limits.webTimelineMax; term++)
    timeline.observe({ ...initial, term }, term);
  const entries = timeline.entries(0);
  expect(entries).toHaveLength(limits.webTimelineMax);
  expect(entries.at(-1)?.text).toContain(`term ${2 * limits.webTimelineMax}`);
});

test('a sample has the write rate, the mean latency and a bound on the 99th percentile', () => {
  const ring = new SampleRing();
  const commitSeconds = new Histogram([0.001, 0.01, 0.1]);
  commitSeconds.observe(5);
  expect(ring.takeSample({ revision: 100, commitSeconds, saveSeconds: null }, 0)).toBeNull();
  for (let i = 0; i < 98; i++) commitSeconds.observe(0.002);
  for (let i = 0; i < 2; i++) commitSeconds.observe(0.05);
  expect(ring.takeSample({ revision: 160, commitSeconds, saveSeconds: null }, 2000)).toEqual({
    writes: 30,
    commitMs: 2.96,
    commitP99Ms: 100,
    saveMs: null,
    saveP99Ms: null,
  });
  expect(ring.takeSample({ revision: 160, commitSeconds, saveSeconds: null }, 3000)).toMatchObject({
    writes: 0,
    commitMs: null,
  });
  for (let i = 0; i < limits.webSamplesMax; i++) {
    ring.takeSample({ revision: 200, commitSeconds, saveSeconds: null }, 4000 + 1000 * i);
  }
  expect(ring.all).toHaveLength(limits.webSamplesMax);
});
