// Decides which requests, log lines and advice of a step are false, and lists the exceptions.
import type { StepName } from './steps.ts';

export type Request = {
  readonly name: string;
  readonly tookMs: number;
  readonly error: string | null;
};

type Exception = { readonly steps: readonly StepName[]; readonly pattern: RegExp };

const nodeSteps: readonly StepName[] = [
  'upgrade',
  'restart-nodes',
  'reboot-nodes',
  'add-and-remove-node',
  'replace-leader',
];
/** The steps that stop the `--one` program. */
const shopSteps: readonly StepName[] = [
  'upgrade',
  'restart-shop',
  'hand-over-shop',
  'change-shop-options',
];

const allowedFailures: readonly Exception[] = [
  { steps: ['retire-service'], pattern: /^sale: (503|404) / },
  {
    steps: [
      'upgrade',
      'restart-web',
      'deploy-in-turn',
      'deploy-blue-green',
      'restart-gateways',
      'retire-service',
    ],
    pattern: /^WebSocket echo: closed$/,
  },
];

const allowedLines: readonly Exception[] = [
  { steps: ['retire-service'], pattern: /^gateway2?: .*"service":"sale".*"requests get 503, / },
];

const allowedAdvice: readonly Exception[] = [
  // The status cannot know that a stopped node will return, and a restart is what it needs.
  {
    steps: nodeSteps,
    pattern: /^(no-answer|voter-silent): .* -> at SERVICED: `systemctl restart /,
  },
  {
    steps: [...nodeSteps, 'snapshot-volumes'],
    pattern:
      / -> (at SERVICED: )?(wait|retry|check again|do not stop another node|use another node)/,
  },
  // A leader that cannot write is replaced.
  {
    steps: ['snapshot-volumes'],
    pattern: /^no-leader: .* -> an election takes about a second; check again/,
  },
  { steps: shopSteps, pattern: /^route-unserved: the route shop\.example\/ / },
  { steps: ['retire-service'], pattern: /^route-unserved: the route sale\.example\/ / },
];

/** The default `--length`: a handover must not take longer than the failover from a dead machine. */
const handoverMsMax = 15_000;

const rejectAllowed = (
  exceptions: readonly Exception[],
  step: StepName,
  texts: readonly string[],
) =>
  texts.filter(
    (text) => !exceptions.some(({ pattern, steps }) => steps.includes(step) && pattern.test(text)),
  );

export const findFailures = (step: StepName, requests: readonly Request[]): string[] =>
  rejectAllowed(
    allowedFailures,
    step,
    requests.flatMap(({ error, name }) => (error === null ? [] : `${name}: ${error}`)),
  );

/** Returns the longest interval between two of these times, which are in order. */
export const measurePauseMs = (times: readonly number[]): number =>
  Math.max(0, ...times.slice(1).map((ms, i) => ms - (times[i] ?? ms)));

export const findLongPause = (pauseMs: number): string[] =>
  pauseMs > handoverMsMax ? [`the shop took no order for ${Math.round(pauseMs)} ms`] : [];

/** Supervisors, commands and Node write plain text without a level, so their words decide. */
function isAlarming(line: string): boolean {
  const level = /^\w+: \{.*?"level":"(\w+)"/.exec(line)?.[1];
  if (level !== undefined) return level !== 'info' && level !== 'debug';
  return (
    /warning|error|fail|cannot|could not|\blost\b|killed|unreachable|not respond/i.test(line) ||
    /\bNOT [A-Z]/.test(line)
  );
}

export const findFalseAlarms = (step: StepName, lines: readonly string[]): string[] =>
  rejectAllowed(allowedLines, step, lines.filter(isAlarming));

export const findWrongAdvice = (step: StepName, advice: readonly string[]): string[] =>
  rejectAllowed(allowedAdvice, step, advice);
