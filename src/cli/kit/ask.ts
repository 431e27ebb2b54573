import type { Terminal } from './terminal.ts';

/** Asks a question to which the default answer is no. Without a terminal, the answer is no. */
export const askYesOrNo = async (prompt: Terminal['prompt'], question: string): Promise<boolean> =>
  /^y(es)?$/i.test((await prompt?.(`${question} [y/N] `))?.trim() ?? '');
