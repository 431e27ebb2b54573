/** The width of a standard terminal. */
const widthMax = 80;

/**
 * Wraps `text` to the terminal width, indenting continuation lines by `indent`. Text in backquotes
 * is a command, which goes unbroken on its own line so that it can be copied.
 */
export function wrapText(text: string, indent: number): string {
  const lines: string[] = [];
  text.split('`').forEach((part, i) => {
    if (i % 2 === 1) lines.push(`    ${part}`);
    else lines.push(...wrapWords(part.replace(/^[;,.:\s]+/, '').trim(), widthMax - indent));
  });
  return lines.join(`\n${' '.repeat(indent)}`);
}

const titleWidth = 13;

/** Formats rows of a title and wrapped text. */
export const formatTitledRows = (
  rows: readonly (readonly [title: string, text: string])[],
): string =>
  rows
    .map(([title, text]) => `${title.padEnd(titleWidth)}${wrapText(text, titleWidth)}\n`)
    .join('');

function wrapWords(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return line === '' ? lines : [...lines, line];
}
