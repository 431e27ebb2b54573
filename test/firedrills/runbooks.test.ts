import { expect, it } from 'vitest';
import { explainWorse } from '../../firedrills/runbooks/known-differences.ts';
import { parseOptions } from '../../firedrills/runbooks/options.ts';
import { formatStep, generateSequence, parseSteps } from '../../firedrills/runbooks/sequence.ts';
import {
  chooseCommonVictim,
  compare,
  type Defect,
  type Verdict,
} from '../../firedrills/runbooks/verdict.ts';

const defect = (
  kind: Defect['kind'],
  subject = '',
  stage: Defect['stage'] = 'after the steps',
): Defect => ({ kind, subject, stage });
const outage = defect('outage');
const fragile = defect('outage', '', 'after a further loss');

it.each<[string, Verdict, Defect[], Defect[]]>([
  ['no defects', 'equal', [], []],
  ['an outage of doozer', 'worse', [], [outage]],
  ['an outage of etcd', 'better', [outage], [defect('not serving', 'a')]],
  ['a refused wiped voter', 'etcd serves unsafely', [defect('wiped voter', 'a')], [outage]],
  ['a split instead of a wiped voter', 'worse', [defect('wiped voter', 'a')], [defect('split')]],
  ['an outage as well as a split', 'worse', [defect('split')], [defect('split'), outage]],
  ['two outages', 'broken on both', [outage], [outage]],
  ['an earlier outage', 'worse', [fragile], [outage, fragile]],
  ['two fragile clusters', 'equally degraded', [fragile], [fragile]],
  ['lost data instead of an outage', 'worse', [outage], [defect('lost', 'x')]],
  ['the loss of another key', 'worse', [defect('lost', 'y')], [defect('lost', 'x')]],
  ['an outage instead of a split', 'broken on both', [defect('split')], [outage]],
  ['a wrong probe in an outage', 'worse', [outage], [outage, defect('wrong probe', 'a')]],
  [
    'a serving learner instead of an exit',
    'better',
    [defect('not serving', 'a')],
    [defect('not voting', 'a')],
  ],
])('rates %s as %s', (_, verdict, etcd, doozer) => {
  expect(compare(etcd, doozer)).toBe(verdict);
});

it.each([
  ['abc', 'abc', 'b'],
  ['ac', 'abc', 'a'],
  ['abc', 'cd', 'c'],
  ['', 'ac', 'b'],
])('if %j serve on etcd and %j on doozer, kills %s', (etcd, doozer, victim) => {
  expect(chooseCommonVictim([...etcd], [...doozer])).toBe(victim);
});

it('generates distinct sequences that their seed or their list of steps replays', () => {
  const lists = Array.from({ length: 100 }, (_, seed) =>
    generateSequence(seed).steps.map(formatStep).join(', '),
  );
  expect(new Set(lists).size).toBe(100);
  for (const [seed, list] of lists.entries())
    expect(parseSteps(list)).toEqual(generateSequence(seed).steps);
});

it.each([
  ['--only nothing', /unknown scenario "nothing"/],
  ['--only', /unknown scenario ""/],
  ['--steps stop', /invalid step "stop"/],
  ['--jobs 0', /from 1 to/],
  ['--rounds 0', /at least 1/],
  ['--only nospace --seed 1', /conflict/],
  ['--round 1', /unknown option/],
])('rejects %s', (args, error) => {
  expect(() => parseOptions(args.split(' '))).toThrow(error);
});

const ok = { summary: 'ok' };
const healthy = { summary: 'healthy' };
const firstSteps = {
  'an addition that etcd refuses': {
    action: 'add',
    member: 'd',
    etcd: { summary: 'failed: etcdserver: unhealthy cluster' },
    doozer: ok,
  },
  'an addition to two voters': {
    action: 'add',
    member: 'c',
    etcd: ok,
    doozer: { ...ok, voters: ['a', 'b'] },
  },
  'an addition to three voters': {
    action: 'add',
    member: 'd',
    etcd: ok,
    doozer: { ...ok, voters: ['a', 'b', 'c'] },
  },
  'a refused force': {
    action: 'start',
    member: 'a',
    etcd: healthy,
    doozer: { summary: 'exits with 1', refusedBeside: ['b', 'c'] },
  },
  'a crash': { action: 'start', member: 'a', etcd: healthy, doozer: { summary: 'exits with 1' } },
} as const;
const lost = defect('lost', 'x');

it.each<[keyof typeof firstSteps, string, Defect[], boolean]>([
  ['an addition that etcd refuses', 'start d, stop d', [defect('dead voter', 'd'), fragile], true],
  ['an addition that etcd refuses', 'start d, stop d', [defect('dead voter', 'a')], false],
  [
    'an addition that etcd refuses',
    'start d, stop d',
    [defect('not serving', 'a'), fragile],
    false,
  ],
  ['an addition that etcd refuses', 'start d, stop d', [fragile, lost], false],
  ['an addition that etcd refuses', 'start d, remove d, stop d', [fragile], false],
  ['an addition that etcd refuses', 'start d', [fragile], false],
  ['an addition to three voters', 'start d, stop d', [fragile], false],
  ['an addition to three voters', 'wipe a', [outage], false],
  ['an addition to two voters', 'wipe a', [outage, defect('not serving', 'b')], true],
  ['an addition to two voters', 'wipe a', [outage, defect('wrong probe', 'b')], false],
  ['an addition to two voters', 'start c, wipe a', [outage], false],
  ['a refused force', 'wipe b, wipe c', [outage], true],
  ['a refused force', 'wipe b', [outage], false],
  ['a refused force', 'wipe b, wipe c', [lost], false],
  ['a refused force', 'wipe b, wipe c, wipe a', [lost], true],
  ['a refused force', 'wipe b, wipe c, wipe a', [defect('split')], false],
  ['a crash', 'wipe b, wipe c', [outage], false],
])('after %s and "%s", expects the defects %j: %s', (first, list, defects, isExpected) => {
  const later = parseSteps(list).map(({ action, machine }) => {
    const outcome = action === 'start' ? healthy : ok;
    return { action, member: 'abcd'[machine], etcd: outcome, doozer: outcome };
  });
  expect(explainWorse([firstSteps[first], ...later], [], defects) !== null).toBe(isExpected);
});

const deadVoter = [defect('not serving', 'a'), defect('dead voter', 'a')];

/** Parses steps such as `remove b: failed`, with doozer's outcome. Each succeeds on etcd. */
const parseOutcomes = (list: string, etcd = ok) =>
  list.split(', ').map((text) => {
    const [step, summary = 'ok'] = text.split(': ');
    const [{ action, machine }] = parseSteps(step);
    return {
      action,
      member: 'abcd'[machine],
      etcd: action === 'wipe' ? etcd : ok,
      doozer: { summary },
    };
  });

const timesOut = 'remove b: context deadline exceeded';

it.each<[boolean, string, Defect[], boolean]>([
  [true, `kill b, wipe a, ${timesOut}`, deadVoter, true],
  [true, `wipe a, stop b, remove b: no member is healthy`, deadVoter, true],
  [false, `kill b, wipe a, ${timesOut}`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}`, [defect('dead voter', 'c')], false],
  [true, `kill b, wipe a, ${timesOut}`, [...deadVoter, outage], false],
  [true, `kill b, wipe a, ${timesOut}`, [defect('split')], false],
  [true, 'kill b, wipe a, remove b', deadVoter, false],
  [true, 'kill b, wipe a, remove b: member not found', deadVoter, false],
  [true, `wipe a, ${timesOut}`, deadVoter, false],
  [true, `kill b, start b, wipe a, ${timesOut}`, deadVoter, false],
  [true, 'wipe a, remove a: context deadline exceeded', deadVoter, false],
  [true, `kill b, wipe a, stop a, ${timesOut}`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}, remove a`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}, restore a`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}, start b, remove a: failed`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}, start b, add a`, deadVoter, false],
  [true, `kill b, wipe a, ${timesOut}, force c`, deadVoter, false],
  [true, `force c, kill b, wipe a, ${timesOut}`, deadVoter, false],
])(
  'if a ran when it was wiped (%s), after "%s", expects %j: %s',
  (wasRunning, list, defects, isExpected) => {
    const steps = parseOutcomes(list, { ...ok, wasRunning });
    expect(explainWorse(steps, [], defects) !== null).toBe(isExpected);
  },
);

const [restored, moved] = ['restore a, restore c', 'edit-url c, start c: not healthy yet'];

it.each<[string, Defect[], boolean]>([
  [`${restored}, ${moved}`, [outage, defect('not serving', 'a')], true],
  [`restore b, wipe b, ${restored}, ${moved}`, [outage], true],
  [`restore b, ${restored}, ${moved}`, [outage], false],
  [`restore c, ${moved}`, [outage], false],
  [`${restored}, ${moved}`, [outage, lost], false],
  [`${restored}, ${moved}`, [defect('outage', '', 'after a full restart')], false],
  [`restore a, restore b, ${moved}`, [outage], false],
  [`restore a, restore c: failed, ${moved}`, [outage], false],
  [`${restored}, start a: healthy, ${moved}`, [outage], false],
  [`${restored}, put a: wrote x, ${moved}`, [outage], false],
  [`${restored}, update c, ${moved}`, [outage], false],
  [`${restored}, update c: failed, ${moved}`, [outage], true],
  [`${restored}, wipe c, ${moved}`, [outage], false],
  [`${restored}, ${moved}, force a`, [outage], false],
  [`force a, ${restored}, ${moved}`, [outage], false],
  [`${restored}, start c, stop c, ${moved}, start a`, [outage], true],
  [`${restored}, start a, start c, stop c, ${moved}`, [outage], false],
  [`${restored}, ${moved}, start a: exits with 1`, [outage], false],
  [`${restored}, start c: not healthy yet`, [outage], false],
  [`${restored}, start c: not healthy yet, edit-url c`, [outage], false],
  [`${restored}, start c, edit-url c, start c: already runs`, [outage], false],
  [`${restored}, edit-url c, start c: exits with 1`, [outage], false],
])('after "%s", expects the defects %j: %s', (list, defects, isExpected) => {
  expect(explainWorse(parseOutcomes(list), [], defects) !== null).toBe(isExpected);
});

const twice = (name: string) => `restore ${name}, start ${name}, wipe ${name}, restore ${name}`;
const running = 'save b, restore b, start b';

it.each<[string, Defect[], boolean]>([
  [`${running}, ${twice('a')}`, deadVoter, true],
  [`${running}, ${twice('c')}`, deadVoter, false],
  [`${running}, ${twice('a')}`, [outage], false],
  [`${running}, ${twice('a')}, ${twice('c')}`, [outage, defect('not serving', 'b')], true],
  [`${running}, ${twice('a')}, ${twice('c')}`, [outage, lost], false],
  [`${running}, ${twice('a')}, wipe a, add a`, deadVoter, false],
  [`${running}, ${twice('a')}: failed`, deadVoter, false],
  [`save b, ${twice('a')}`, deadVoter, false],
  [`${running}, restore a, start a: exits with 1, restore a`, deadVoter, false],
  [`${running}, restore a, wipe a, restore a, start a`, deadVoter, false],
  [`${running}, start a, stop a, restore a`, deadVoter, false],
  ['save b, start a, stop a', deadVoter, false],
  [`${running}, restore a, start a, save b, restore a`, deadVoter, false],
  [`${running}, restore a, start a, save b: failed, restore a`, deadVoter, true],
])('after the restores "%s", expects the defects %j: %s', (list, defects, isExpected) => {
  expect(explainWorse(parseOutcomes(list), [], defects) !== null).toBe(isExpected);
});

const noSnapshot = 'failed: no snapshot was saved';

it.each<[string, string, Defect[], boolean]>([
  [noSnapshot, 'restore b, restore c, restore a: failed', [...deadVoter, fragile], true],
  ['ok', 'restore b, restore c', deadVoter, false],
  [noSnapshot, 'restore b, restore c', [outage], false],
  [noSnapshot, 'restore b, restore c', [...deadVoter, lost], false],
  [noSnapshot, 'restore a, restore c', deadVoter, false],
  [noSnapshot, 'restore a, restore b, restore c', deadVoter, false],
  [noSnapshot, 'restore b', deadVoter, false],
])(
  "if etcd's restores end with %j, after %j, expects %j: %s",
  (summary, list, defects, isExpected) => {
    const steps = parseOutcomes(`save a, ${list}`).map((step) => ({ ...step, etcd: { summary } }));
    expect(explainWorse(steps, [], defects) !== null).toBe(isExpected);
  },
);
