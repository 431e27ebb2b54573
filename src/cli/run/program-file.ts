import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { shown } from '../../base/index.ts';
import { Complaint, status } from '../complaint.ts';

const interpreters: Readonly<Record<string, string>> = {
  js: 'node',
  mjs: 'node',
  cjs: 'node',
  py: 'python3',
  sh: 'sh',
  rb: 'ruby',
  php: 'php',
};

/** @throws Complaint when `program` cannot be started, with what to type instead. */
export function checkProgram(program: string, path: string | undefined, cwd: string): void {
  const isPath = program.includes('/');
  const folders = isPath ? [cwd] : (path ?? '/usr/bin:/bin').split(delimiter);
  const files = folders.map((folder) => resolve(cwd, folder, program));
  const kinds = files.map(kindOf);
  const start = `doozer: cannot start "${shown(program)}"`;
  const found = files[kinds.indexOf('program')];
  if (found !== undefined) {
    const why = whyNoInterpreter(found);
    if (why !== null) throw new Complaint(`${start}: ${why}`, status.cannotRun);
    return;
  }
  const here = isPath ? 'none' : kindOf(resolve(cwd, program));
  if (isPath && kinds.includes('folder')) {
    throw new Complaint(`${start}: it is a folder`, status.cannotRun);
  }
  if (!kinds.includes('file') && here === 'none') {
    throw new Complaint(`${start}: no such program${wayFor(program)}`, status.notFound);
  }
  const interpreter = interpreters[program.split('.').at(-1) ?? ''];
  const instead =
    interpreter === undefined ? `use ./${program}` : `use "${interpreter} ${shown(program)}"`;
  if (here === 'program' || here === 'folder') {
    throw new Complaint(`${start}: it is not in PATH; ${instead}`, status.notFound);
  }
  const way = interpreter === undefined ? `chmod +x ${shown(program)}` : instead;
  throw new Complaint(`${start}: it has no execute bit; ${way}`, status.cannotRun);
}

/** What was typed as a shell reads it, and no program does. */
function wayFor(program: string): string {
  if (/^[\w.-]+=/.test(program)) return `; use "env ${shown(program)}"`;
  return /\s/.test(program) ? '; leave out the quotes, or use "sh -c" before them' : '';
}

/** What is wrong with the line that names the interpreter of a script; `null`: nothing, or it is none. */
function whyNoInterpreter(file: string): string | null {
  const [, interpreter = ''] = /^#![ \t]*([^ \t\n]+)/.exec(beginningOf(file)) ?? [];
  if (/^#![^\n]*\r\n/.test(beginningOf(file))) {
    return `its lines end as on Windows, and so its interpreter is not found; use "sed -i 's/\\r$//' ${shown(file)}"`;
  }
  if (interpreter === '' || kindOf(interpreter) !== 'none') return null;
  return `its first line asks for ${shown(interpreter)}, which is not there`;
}

/** As much as the system reads of it. */
function beginningOf(file: string): string {
  const bytes = Buffer.alloc(256);
  try {
    const fd = openSync(file, 'r');
    try {
      return bytes.toString('latin1', 0, readSync(fd, bytes));
    } finally {
      closeSync(fd);
    }
  } catch {
    // Who may run it need not be allowed to read it.
    return '';
  }
}

function kindOf(file: string): 'program' | 'file' | 'folder' | 'none' {
  try {
    if (statSync(file).isDirectory()) return 'folder';
  } catch {
    return 'none';
  }
  try {
    accessSync(file, constants.X_OK);
    return 'program';
  } catch {
    return 'file';
  }
}
