// Generates sequences of steps: correct runbooks, into which a tired operator's mistakes are mixed.
import { createPrng, must, type Prng } from '../../src/base/index.ts';
import { UsageError } from '../support/options.ts';

const actions = [
  'start',
  'stop',
  'kill',
  'pause',
  'resume',
  'wipe',
  'put',
  'add',
  'add-learner',
  'promote',
  'remove',
  'update',
  'edit-url',
  'drop-initial',
  'force',
  'unforce',
  'lead',
  'defrag',
  'save',
  'restore',
] as const;
const machines = [0, 1, 2, 3] as const;
export const machineNames = 'abcd';

export type Action = (typeof actions)[number];
export type Step = { readonly action: Action; readonly machine: (typeof machines)[number] };
export type Sequence = { readonly title: string; readonly steps: readonly Step[] };

/** Each starts and ends with the voters a, b and c. */
const runbooks: Readonly<Record<string, string>> = {
  restart: 'stop a, put b, start a, stop b, start b, defrag c',
  'drop flags': 'stop a, drop-initial a, start a',
  pause: 'lead a, pause a, put b, resume a',
  'power cut': 'kill a, put b, kill b, kill c, start a, start b, start c',
  replace: 'kill a, wipe a, remove a, put b, add a, start a',
  'replace live': 'remove a, stop a, wipe a, add a, start a',
  'replace by learner': 'stop a, remove a, wipe a, add-learner a, start a, promote a',
  'grow and shrink': 'add d, start d, put d, remove d, stop d, wipe d',
  move: 'update a, stop a, edit-url a, start a',
  restore:
    'save a, put b, stop a, stop b, stop c, wipe a, restore a, wipe b, restore b, wipe c, restore c, start a, start b, start c',
  'restore in turn':
    'save a, put b, stop a, wipe a, restore a, start a, stop b, wipe b, restore b, start b, stop c, wipe c, restore c, start c',
  force:
    'kill b, kill c, stop a, force a, start a, unforce a, wipe b, add b, start b, wipe c, add c, start c',
};
const runbooksPerSequence = 2;
const mistakesMax = 3;

const choose = <T>(prng: Prng, items: readonly T[]): T =>
  must(items[prng.below(items.length)], 'the list is not empty');

export const formatStep = ({ action, machine }: Step): string =>
  `${action} ${machineNames[machine]}`;

/** Parses a list such as `stop a, wipe a`. @throws UsageError */
export function parseSteps(list: string): Step[] {
  return list.split(',').map((step) => {
    const [verb, name, ...rest] = step.trim().split(/\s+/);
    const action = actions.find((each) => each === verb);
    const machine = machines.find((each) => machineNames[each] === name);
    if (action === undefined || machine === undefined || rest.length > 0)
      throw new UsageError(
        `invalid step "${step.trim()}": give an action (${actions.join(', ')}) and a machine from a to d`,
      );
    return { action, machine };
  });
}

export function generateSequence(seed: number): Sequence {
  const prng = createPrng(seed);
  const chooseRoles = (): ((list: string) => Step[]) => {
    const order = choose(prng, ['abc', 'acb', 'bac', 'bca', 'cab', 'cba']);
    return (list) =>
      parseSteps(list.replace(/\b[abc]\b/g, (name) => order.charAt(machineNames.indexOf(name))));
  };
  const chosen = Array.from({ length: runbooksPerSequence }, () =>
    choose(prng, Object.entries(runbooks)),
  );
  const steps = chosen.flatMap(([, list]) => chooseRoles()(`${list}, put a`));
  const mistakes = Array.from({ length: 1 + prng.below(mistakesMax) }, () =>
    makeMistake(prng, steps),
  );
  const resumes = steps
    .filter(({ action }) => action === 'pause')
    .map((step): Step => ({ ...step, action: 'resume' }));
  return {
    title: `${chosen.map(([name]) => name).join(' + ')}; ${mistakes.join(', ')}`,
    // A fixed first leader makes the runs comparable. At the end, the operator starts what is down.
    steps: [
      ...chooseRoles()('lead a'),
      ...steps,
      ...resumes,
      ...chooseRoles()('start a, start b, start c'),
    ],
  };
}

/** Changes `steps`, and returns a description of the change. */
function makeMistake(prng: Prng, steps: Step[]): string {
  const step = choose(
    prng,
    steps.filter(({ action }) => action !== 'put'),
  );
  const at = steps.indexOf(step);
  const distance = 1 + prng.below(3);
  const mistake = choose(prng, [
    'skips',
    'skips',
    'repeats',
    'delays',
    'advances',
    'misdirects',
  ] as const);
  if (mistake !== 'repeats') steps.splice(at, 1);
  if (mistake === 'repeats' || mistake === 'delays') steps.splice(at + distance, 0, { ...step });
  if (mistake === 'advances') steps.splice(Math.max(0, at - distance), 0, step);
  if (mistake === 'misdirects') {
    const others = machines.slice(0, 3).filter((machine) => machine !== step.machine);
    steps.splice(at, 0, { ...step, machine: choose(prng, others) });
  }
  return `${mistake} "${formatStep(step)}"`;
}
