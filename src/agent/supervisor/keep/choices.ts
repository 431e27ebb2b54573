// Stores the operator's answers to `doozer run --choose` in the run directory.
import { limits, parseRecord } from '../../../base/index.ts';
import type { Choice, OperatorAnswers, Question } from '../../run-state/index.ts';
import type { RunDirectory } from '../run-directory.ts';

const file = 'choices';

/** Answers expire, because a standby machine might otherwise act on one weeks later. */
export function readAnswers(run: RunDirectory): OperatorAnswers {
  if (Date.now() - run.writtenAtMs(file) > limits.keptChoiceMs) return {};
  return parseRecord(run.readFirstLine(file) ?? '') ?? {};
}

/** Returns false if the answer could not be written. */
export const writeAnswer = (run: RunDirectory, question: Question, choice: Choice): boolean =>
  run.writeFirstLine(file, JSON.stringify({ ...readAnswers(run), [question.id]: choice }));

export function clearAnswers(run: RunDirectory): void {
  if (run.readFirstLine(file)) run.writeFirstLine(file, '');
}
