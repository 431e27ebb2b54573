import type { Flag } from '../arguments/flags.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import { forceFlag, messageFlag } from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';

// biome-ignore format: one table row per line.
export const configFlags = [
  { name: 'dry-run', valuePlaceholder: null, description: 'apply, set, rollback: print the changed settings and check them with the programs, but write nothing' },
  { ...forceFlag, description: 'apply, set, rollback: write even if a program rejects the change or does not respond, or if the change looks like a mistake' },
  { name: 'ignore-silent', valuePlaceholder: null, description: 'apply, set, rollback: write even if a program does not respond, provided that none rejects the change' },
  { name: 'min-programs', valuePlaceholder: 'count', description: 'fail, and write nothing, unless at least this many programs follow <path> and respond', parse: parseWholeFlag },
  { name: 'to', valuePlaceholder: 'when', description: 'rollback: the state to return to: a revision, "10 minutes ago" or "2026-12-01 10:00"', shownDefault: 'the previous version' },
  { name: 'wait', valuePlaceholder: 'duration', description: 'how long programs may take to respond', shownDefault: '5s' },
  { name: 'if-revision', valuePlaceholder: 'rev', description: 'apply, set, rollback: write only if the document was last written at this revision; 0 means that it must not exist', parse: parseWholeFlag },
  { name: 'remove', valuePlaceholder: null, description: 'set: remove the setting or list item, and take no value' },
  { name: 'type', valuePlaceholder: 'type', description: "set: read the value as string or as json, whatever the setting's type" },
  messageFlag,
] as const satisfies Flag[];

export type ConfigContext = CommandContext<typeof configFlags>;
