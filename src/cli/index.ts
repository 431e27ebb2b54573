// The command-line programs. `runDoozer` is the client: program/ declares its commands for
// commander, and loads each body from commands/ or the command's own directory. `runDoozerd` parses
// the server's options and starts a node. The man pages and shell completion read the same
// declarations.
//
// Commands do their I/O through `Terminal`, so tests can run them in-process. Scripts depend on
// standard output, exit statuses and the leading code of errors written to a pipe, so these must
// stay compatible.

export { listCommandPath } from './arguments/command-line.ts';
export { formatHelp } from './arguments/help.ts';
export { runDoozer } from './doozer.ts';
export { runDoozerd } from './doozerd/main.ts';
export { createDoozerdProgram, doozerdExamples, doozerdNotes } from './doozerd/program.ts';
export { listDoubts } from './doubts/insistence.ts';
export { type Doubt, doubts } from './doubts/table.ts';
export { createProgram, doozerExamples, doozerNotes } from './program/doozer.ts';
export { releaseVersion } from './version.ts';
