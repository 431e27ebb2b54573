// Some situations have no safe default, because each way forward discards data. The supervisor then
// publishes a question, and the operator answers it with `doozer run --choose CHOICE NAME`.
import { limits, parseRecord } from '../../../base/index.ts';
import type { RunDirectory } from '../run-directory.ts';

export const choiceNames = ['consistent', 'newest', 'local', 'store'] as const;
export type Choice = (typeof choiceNames)[number];

export type Question = {
  /** Identifies the situation, so that an answer never applies to a different one. */
  readonly id: string;
  readonly options: readonly { readonly choice: Choice; readonly effect: string }[];
};

/** The operator's choices, by question id. */
export type OperatorAnswers = Readonly<Record<string, unknown>>;

export class ChoiceNeeded extends Error {
  readonly question: Question;

  constructor(message: string, question: Question) {
    super(message);
    this.question = question;
  }

  /** Returns the operator's choice, or throws this error if there is none yet. */
  getChoiceOrThrow(answers: OperatorAnswers): Choice {
    const { id, options } = this.question;
    const option = options.find(({ choice }) => choice === answers[id]);
    if (option === undefined) throw this;
    return option.choice;
  }
}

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
