// The checks that every command makes before it deletes many files. In a script, a path such as
// "/$APP" or "/tenants/$NAME" selects far too much if the variable is empty.

import { formatShellCommand } from '../../base/index.ts';
import { type ChangeSize, findUndoObstacle, leasedFilesCaveat } from '../../client/index.ts';
import { readFlags } from '../arguments/flags.ts';
import { forceFlag, yesFlag } from '../arguments/shared-flags.ts';
import { askYesOrNo } from '../ask.ts';
import { CliError } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import type { Terminal } from '../terminal.ts';

type DeletionGuardOptions = {
  /** A prefix normally ends with a slash, because `/app` also selects `/apple`. */
  readonly isPrefix?: boolean;
  /** Replaces `terminal.prompt`. */
  readonly prompt?: Terminal['prompt'];
  /** True if a script must pass --yes for any path. */
  readonly needsConfirmation?: boolean;
};

export class DeletionGuard {
  readonly #context: CommandContext;
  readonly #prompt: Terminal['prompt'];
  /** A path with a trailing slash that the user has not confirmed and cannot be asked about. */
  readonly #doubtfulPath: string | null;
  /** True if the deletion must not run without confirmation. */
  readonly #isRisky: boolean;
  /** True if --yes or --force has answered all questions. */
  readonly isConfirmed: boolean;

  /**
   * `given` is the path as it was typed.
   *
   * @throws CliError for a path that ends in two slashes, and for the root unless the user has
   * confirmed it or can be asked.
   */
  constructor(
    context: CommandContext,
    given: string,
    {
      prompt = context.terminal.prompt,
      isPrefix = false,
      needsConfirmation = false,
    }: DeletionGuardOptions = {},
  ) {
    const { force: isForced, yes } = readFlags([forceFlag, yesFlag], context.flags);
    const isRoot = given === '/';
    const endsInEmptyName = !isRoot && !isPrefix && given.endsWith('/');
    // Scripts pass -f out of habit, so it does not show that a trailing slash is intended.
    this.isConfirmed = yes || (isForced && !endsInEmptyName);
    this.#prompt = isForced ? undefined : prompt;
    this.#context = context;
    this.#doubtfulPath = endsInEmptyName && !this.isConfirmed && !this.#prompt ? given : null;
    this.#isRisky = isRoot || (endsInEmptyName && this.#prompt !== undefined) || needsConfirmation;
    if (given.endsWith('//')) {
      const intended = formatShellCommand([given.replace(/\/+$/, isPrefix ? '/' : '')]);
      throw new CliError(
        `Error: "${given}" ends in an empty name, as when a variable is not set; nothing was changed. If you mean all of it, write ${intended}`,
      );
    }
    if (isRoot && !this.isConfirmed && !this.#prompt) {
      throw new CliError(
        'Error: "/" selects every file of the cluster, including the etcd keys, as when a variable is not set; nothing was changed. If you mean that, add --yes',
      );
    }
  }

  /** True if `requireUndo` has anything to check. */
  get needsUndo(): boolean {
    return this.#doubtfulPath !== null;
  }

  /**
   * Warns about a path that an empty variable may have produced, unless the user confirms it.
   *
   * @throws CliError if the change to such a path could not be undone.
   */
  async requireUndo(measure: () => Promise<ChangeSize>): Promise<void> {
    const given = this.#doubtfulPath;
    if (given === null) return;
    const { connect, printNotice } = this.#context;
    const suspicion = `"${given}" ends in an empty name, as when a variable is not set`;
    const remedy = `If you mean all of it, write ${formatShellCommand([given.slice(0, -1)])}`;
    const obstacle = await findUndoObstacle(await (await connect()).admin.health(), measure);
    if (obstacle !== null) {
      throw new CliError(
        `Error: ${suspicion}, and the deletion could not be undone: ${obstacle}; nothing was changed. ${remedy}`,
      );
    }
    printNotice(`doozer: warning: ${suspicion}; ${leasedFilesCaveat}. ${remedy}`);
  }

  /** True if `confirm` asks or fails for the deletion of a whole directory. */
  get needsConfirmation(): boolean {
    return !this.isConfirmed && (this.#isRisky || this.#prompt !== undefined);
  }

  /**
   * Asks whether to go ahead, if the path is risky or `isMost` says that most of a directory would be
   * lost. `action` is an imperative, such as "Delete 3 files at /a".
   *
   * @throws CliError if the user declines, or if confirmation is required and there is no terminal.
   */
  async confirm(action: string, isMost: boolean): Promise<void> {
    if (!this.needsConfirmation || !(isMost || this.#isRisky)) return;
    if (this.#prompt === undefined) {
      throw new CliError(
        `Error: there is no terminal to confirm "${action}"; nothing was deleted; add --yes`,
      );
    }
    if (!(await askYesOrNo(this.#prompt, `${action}?`)))
      throw new CliError('doozer: nothing was deleted');
  }
}
