import { expect, it } from 'vitest';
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
