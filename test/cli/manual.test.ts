import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { createDoozerdProgram, createProgram } from '../../src/cli/index.ts';
import { listCommandPath, listCommands } from '../../src/cli/kit/arguments/command-line.ts';
import { status } from '../../src/cli/kit/output/cli-error.ts';
import { releaseVersion } from '../../src/cli/kit/version.ts';
import { folder, pages } from '../../tools/man/pages.ts';
import { body, escapeRoff } from '../../tools/man/roff.ts';
import { hasPrograms } from '../support/programs.ts';

const top = fileURLToPath(new URL('../..', import.meta.url));
const written = pages(releaseVersion());
const read = (file: string): string => readFileSync(`${top}${folder}/${file}`, 'utf8');

/** Strips the troff markup. */
const plain = (text: string): string =>
  text
    .replaceAll(/\\f[BIR]/g, '')
    .replaceAll('\\-', '-')
    .replaceAll('\\(aq', "'")
    .replaceAll(/\s+/g, ' ');

describe('the man pages', () => {
  it.each(Object.keys(written))('%s is up to date (run "npm run generate")', (file) => {
    expect(read(file)).toBe(written[file]);
  });

  it('are installed with the package', () => {
    const { files, man } = JSON.parse(readFileSync(`${top}package.json`, 'utf8'));
    expect(man.toSorted()).toEqual(
      Object.keys(written)
        .map((file) => `${folder}/${file}`)
        .toSorted(),
    );
    expect(files).toContain('docs');
  });

  it.each([
    ['doozer.1', createProgram()],
    ['doozerd.8', createDoozerdProgram()],
  ])('%s documents every command and option', (file, program) => {
    const page = plain(read(file));
    for (const command of listCommands(program).filter((one) => one.summary() !== '')) {
      expect(page).toContain(`.SS ${listCommandPath(command).slice(1).join(' ')}`);
      const [first = ''] = command.description().split('\n\n');
      expect(page).toContain(plain(first.replaceAll(/^ +/gm, '')).slice(0, 60));
    }
    for (const { flags, hidden } of listCommands(program).flatMap(({ options }) => options))
      if (!hidden) expect(page).toContain(`.TP ${flags.replace(/[<>]/g, '')} `);
  });

  it('doozer(1) documents every exit status', () => {
    for (const n of Object.values(status)) expect(plain(read('doozer.1'))).toContain(`.TP ${n} `);
  });

  it.runIf(hasPrograms('man'))('render in man without warnings', () => {
    for (const file of Object.keys(written)) {
      const words = ['--warnings', '-E', 'UTF-8', '-l', '-Tutf8', '-Z', `${top}${folder}/${file}`];
      const { status: ended, stderr } = spawnSync('man', words, {
        env: { ...process.env, MANROFFSEQ: '' },
      });
      expect([file, ended, stderr.toString()]).toEqual([file, 0, '']);
    }
  });

  it.runIf(hasPrograms('mandoc'))('pass the mandoc linter', () => {
    for (const file of Object.keys(written)) {
      const { stdout } = spawnSync('mandoc', ['-Tlint', '-Wwarning', `${top}${folder}/${file}`]);
      expect(stdout.toString().replaceAll(/.*missing date.*\n/g, '')).toBe('');
    }
  });
});

describe('converting plain text to man markup', () => {
  it('fills unindented lines and keeps indented ones verbatim', () => {
    expect(body('one\ntwo\n\n  a -b\n  c')).toBe('one two\n.PP\n.RS 4\n.nf\na \\-b\nc\n.fi\n.RE');
  });

  it('turns terms with descriptions into a list', () => {
    expect(body('Such:\n  a <b>  means\n         much\n  c      little')).toBe(
      'Such:\n.TP\n\\fBa <b>\\fR\nmeans much\n.TP\n\\fBc\\fR\nlittle',
    );
  });

  it('escapes characters so that they can be pasted into a shell', () => {
    expect(escapeRoff(".a\\n 'x' ~ `y` -z")).toBe('\\&.a\\en \\(aqx\\(aq \\(ti \\(gay\\(ga \\-z');
  });
});
