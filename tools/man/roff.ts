// Converts plain help text to man(7) markup.
//
// Blank lines separate paragraphs. Unindented lines are filled. Indented lines are kept verbatim,
// unless they all have the form ` TERM description` (with continuation lines indented further), in
// which case they become a list.

/** The maximum width of the generated source, above which linters warn. */
const columns = 78;

/**
 * Escapes text for troff, so that quotes, dashes and tildes stay ASCII and can be pasted into a
 * shell.
 */
export const escaped = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll("'", '\\(aq')
    .replaceAll('`', '\\(ga')
    .replaceAll('^', '\\(ha')
    .replaceAll('~', '\\(ti')
    .replaceAll(/^\./gm, '\\&.');

export const bold = (text: string): string => `\\fB${escaped(text)}\\fR`;
export const italic = (text: string): string => `\\fI${escaped(text)}\\fR`;

/** Formats a list item. `term` must already be troff markup. */
export const definition = (term: string, meaning: string): string =>
  `.TP\n${term}\n${filled(meaning)}`;

/** Escapes a paragraph and wraps it to the maximum source width. */
export function filled(text: string): string {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(/\s+/).filter(Boolean).map(escaped)) {
    if (line === '') line = word;
    else if (line.length + 1 + word.length <= columns) line += ` ${word}`;
    else {
      lines.push(line);
      line = word;
    }
  }
  return [...lines, line].map((each) => each.replace(/^\./, '\\&.')).join('\n');
}

/** Converts paragraphs of plain text to markup. */
export function body(text: string): string {
  const parts = text
    .replace(/^\n+|\s+$/g, '')
    .split(/\n{2,}/)
    .flatMap((paragraph) => runsOf(paragraph.split('\n')));
  return parts
    .map((run, i) => (i === 0 && run.startsWith('.PP\n') ? run.slice(4) : run))
    .join('\n');
}

/** Splits a paragraph into runs of indented and unindented lines, and converts each run. */
function runsOf(lines: readonly string[]): string[] {
  const runs: { indented: boolean; lines: string[] }[] = [];
  for (const line of lines) {
    const indented = line.startsWith('  ');
    const run = runs.at(-1);
    if (run?.indented === indented) run.lines.push(line);
    else runs.push({ indented, lines: [line] });
  }
  return runs.map((run) => {
    if (!run.indented) return `.PP\n${filled(run.lines.join(' '))}`;
    return listOf(run.lines) ?? literal(run.lines);
  });
}

function listOf(lines: readonly string[]): string | null {
  const items: { term: string; meaning: string }[] = [];
  for (const line of lines) {
    const [, term, meaning] = /^ {2}(\S.*?) {2,}(\S.*)$/.exec(line) ?? [];
    const item = items.at(-1);
    if (term !== undefined && meaning !== undefined) items.push({ term, meaning });
    else if (item !== undefined && /^ {4,}/.test(line)) item.meaning += ` ${line.trim()}`;
    else return null;
  }
  return items.map(({ meaning, term }) => definition(bold(term), meaning)).join('\n');
}

const literal = (lines: readonly string[]): string => {
  const inside = lines.map((line) => escaped(line.slice(2)));
  return ['.PP', '.RS 4', '.nf', ...inside, '.fi', '.RE'].join('\n');
};

export type Section = readonly [title: string, set: string];

export type Head = {
  readonly name: string;
  readonly section: number;
  /** The one-line description that `apropos` shows. */
  readonly summary: string;
  readonly version: string;
};

export function page(
  { name, section, summary, version }: Head,
  sections: readonly Section[],
): string {
  const title = name.toUpperCase().replaceAll('-', '\\-');
  const all: readonly Section[] = [
    ['NAME', `${escaped(name)} \\- ${escaped(summary)}`],
    ...sections,
  ];
  return [
    '.\\" Written by `npm run docs` from tools/man and the tables of src/cli. Changes here are lost.',
    `.TH ${title} ${section} "" "doozer ${version}" "doozer"`,
    ...all.flatMap(([heading, text]) => [`.SH ${heading}`, text]),
    '',
  ].join('\n');
}

/** Creates the SEE ALSO section, keeping the given order. */
export const seeAlso = (...pages: readonly string[]): Section => [
  'SEE ALSO',
  pages.map((text) => bold(text).replace(/\((\d)\)\\fR$/, '\\fR($1)')).join(',\n'),
];
