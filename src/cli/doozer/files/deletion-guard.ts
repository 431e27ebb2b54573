// The checks that every command makes before it deletes or restricts many files. In a script, a path such as
// "/$APP" or "/tenants/$NAME" selects far too much if the variable is empty.

import { formatShellCommand } from '../../../base/index.ts';
import { askYesOrNo } from '../../kit/ask.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { Terminal } from '../../kit/terminal.ts';
import type { CommandContext } from '../subcommand.ts';

type DeletionGuardOptions = {
  /** A prefix needs its trailing slash, because `/app` also selects `/apple`. */
  readonly isPrefix?: boolean;
  /** Replaces `terminal.prompt`. `null` disables the prompt. */
  readonly prompt?: Terminal['prompt'] | null;
  /** True if a script must pass --yes for any path. */
  readonly needsConfirmation?: boolean;
  /** What the path selects. Completes "If you mean". */
  readonly meaning?: string;
};

export class DeletionGuard {
  readonly #prompt: Terminal['prompt'];
  /** True if the deletion must not run without confirmation. */
  readonly #isRisky: boolean;
  /** True if --yes has answered all questions. */
  readonly isConfirmed: boolean;

  /**
   * `given` is the path as it was typed.
   *
   * @throws CliError for a path that ends in two slashes. Also for the root or a trailing slash, unless the
   * user has confirmed it or can be asked.
   */
  constructor(
    context: CommandContext,
    given: string,
    {
      prompt = context.terminal.prompt,
      isPrefix = false,
      needsConfirmation = false,
      meaning = 'all of it',
    }: DeletionGuardOptions = {},
  ) {
    this.isConfirmed = context.lifts('many-files');
    this.#prompt = prompt ?? undefined;
    this.#isRisky = given.endsWith('/') || needsConfirmation;
    const isUnconfirmed = given.endsWith('/') && !this.isConfirmed && !prompt;
    if (!isUnconfirmed && !given.endsWith('//')) return;
    const intended = given.replace(/\/+$/, isPrefix ? '/' : '') || '/';
    const problem =
      given === '/'
        ? 'selects every file of the cluster, including the etcd keys'
        : 'ends in an empty name';
    const remedy = intended === given ? 'add --yes' : `write ${formatShellCommand([intended])}`;
    throw new CliError(
      `Error: "${given}" ${problem}, as when a variable is not set; nothing was changed. If you mean ${meaning}, ${remedy}`,
    );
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
        `Error: there is no terminal to confirm "${action}"; nothing was changed; add --yes`,
      );
    }
    if (!(await askYesOrNo(this.#prompt, `${action}?`)))
      throw new CliError('doozer: nothing was changed');
  }
}
