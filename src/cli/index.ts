// The command-line programs. `runDoozer` is the client, with one file per subcommand in commands/
// and the list in subcommands.ts. `runDoozerd` parses the server's flags and starts a node. The flag
// tables and help texts also generate the man pages and shell completion, and the tables type the
// values that a command reads from `context.flags`.
//
// Commands do their I/O through `Terminal`, so tests can run them in-process. Scripts depend on
// standard output, exit statuses and the leading code of errors written to a pipe, so these must
// stay compatible.

export { type Flag, shownSpellings } from './arguments/flags.ts';
export { globalFlags } from './arguments/shared-flags.ts';
export { runDoozer } from './doozer.ts';
export { doozerExamples, doozerNotes } from './doozer-help.ts';
export { doozerdCommands } from './doozerd/commands.ts';
export { doozerdExamples, doozerdNotes } from './doozerd/help.ts';
export { runDoozerd } from './doozerd/main.ts';
export { doozerdFlagTable } from './doozerd/names.ts';
export { formatArguments, type Subcommand } from './subcommand.ts';
export { loadAllSubcommands } from './subcommands.ts';
export { releaseVersion } from './version.ts';
