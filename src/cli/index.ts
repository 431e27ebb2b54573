// The command-line programs, and what the man pages read from them. launch/ starts their bundles.
//
// Scripts depend on standard output, exit statuses and the leading code of errors written to a pipe, so
// these must stay compatible.

export { runDoozer } from './doozer/main.ts';
export { createProgram, doozerExamples, doozerNotes } from './doozer/program.ts';
export { runDoozerd } from './doozerd/main.ts';
export { createDoozerdProgram, doozerdExamples, doozerdNotes } from './doozerd/program.ts';
export { listCommandPath } from './kit/arguments/command-line.ts';
export { formatHelp } from './kit/arguments/help.ts';
export { listDoubts } from './kit/insistence.ts';
export { releaseVersion } from './kit/version.ts';
