/** Quotes a word so that a POSIX shell reads it literally. */
export const quoteForShell = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Joins words into a shell command line, quoting only the words that need it. */
export const lineForShell = (words: readonly string[]): string =>
  words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quoteForShell(word))).join(' ');
