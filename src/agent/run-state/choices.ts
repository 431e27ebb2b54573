// Some situations have no safe default, because each way forward discards data. The supervisor then
// publishes a question, and the operator answers it with `doozer run --choose CHOICE NAME`.

export const choiceNames = ['consistent', 'newest', 'local', 'store'] as const;
export type Choice = (typeof choiceNames)[number];

export type Question = {
  /** Identifies the situation, so that an answer never applies to a different one. */
  readonly id: string;
  readonly options: readonly { readonly choice: Choice; readonly effect: string }[];
};

/** The operator's choices, by question id. */
export type OperatorAnswers = Readonly<Record<string, unknown>>;

export const findChoice = ({ id, options }: Question, answers: OperatorAnswers): Choice | null =>
  options.find(({ choice }) => choice === answers[id])?.choice ?? null;

export class ChoiceNeeded extends Error {
  readonly question: Question;

  constructor(message: string, question: Question) {
    super(message);
    this.question = question;
  }

  /** Returns the operator's choice, or throws this error if there is none yet. */
  getChoiceOrThrow(answers: OperatorAnswers): Choice {
    const choice = findChoice(this.question, answers);
    if (choice === null) throw this;
    return choice;
  }
}

/** The store is empty although the directory was saved to it. It may only be unmounted. */
export class StoreEmpty extends ChoiceNeeded {}
