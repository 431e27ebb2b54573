// Deletes a subtree step by step, for the library and the HTTP API.
import { ClusterError, type ErrorCode, limits } from '../../base/index.ts';
import { controlDirectory, parsePath, pathSyntaxHint } from '../../core/paths/index.ts';
import { badPathError, checkFunction, checkString } from '../common/index.ts';
import type { ReplyTo, RequestFields } from '../transport/index.ts';
import type { Senders } from './fence.ts';
import { fencePartCount } from './fence.ts';
import type { DeleteTreeOptions } from './types.ts';

type ListedFile = { readonly path: string; readonly revision: number };

/** The requests of a deletion. Paths are absolute, and failures are `ClusterError`s. */
export type TreeDeletionDeps = {
  readonly isFile: (path: string) => Promise<boolean>;
  readonly sendDeleteStep: (request: RequestFields<'deleteTree'>) => Promise<ReplyTo<'deleteTree'>>;
  /** Returns fewer than `limit` files only if no more follow. `at` is the revision that was read. */
  readonly walk: (
    glob: string,
    after: string | null,
    limit: number,
  ) => Promise<{ readonly at: number; readonly files: readonly ListedFile[] }>;
  readonly transact: (request: RequestFields<'transact'>) => Promise<{ readonly revision: number }>;
  /** Only transactions can be fenced by a lock, and `transact` then adds parts to them. */
  readonly isFenced?: boolean;
  /** Returns the id for the deletion's writes, or `null` if the cluster records none. */
  readonly getChangeId: () => Promise<string | null>;
  /** Called after each step that deleted files, with the total so far. */
  readonly onProgress?: ((deleted: number) => void) | undefined;
};

type DeletionStep = {
  readonly revision: number;
  readonly count: number;
  readonly kept: number;
  readonly firstKept: string | null;
  /** The cursor for the next step of the same kind, or `null` at the end. */
  readonly next: string | null;
};

/** Rejections of a transaction that mean that a file changed after it was listed. */
const raceCodes: readonly ErrorCode[] = [
  'ERR_REV_MISMATCH',
  'ERR_IS_DIRECTORY',
  'ERR_NOT_DIRECTORY',
];

const isRejection = (error: unknown, codes: readonly ErrorCode[]): boolean =>
  error instanceof ClusterError && error.effect === 'none' && codes.includes(error.code);

const isInControl = (path: string): boolean => `${path}/`.startsWith(`${controlDirectory}/`);

/**
 * One deletion of the file at a path, or of the files below it. Files that are written after the
 * first step are kept.
 */
export class TreeDeletion {
  /** The files known to be deleted. After an error with an unknown effect, there may be more. */
  deletedCount = 0;
  /** The newer files that the deletion passed. */
  keptCount = 0;
  /** The tree's revision after the last step. */
  revision = 0;
  readonly #deps: TreeDeletionDeps;
  readonly #path: string;
  readonly #isConditional: boolean;
  #deletableRevisionMax: number;
  #changeId: string | null = null;
  #isFile = false;
  #usesTransactionFallback = false;

  /**
   * @param unchangedSince  if not `null`, a file with a later revision is a conflict.
   * @throws ERR_BAD_PATH.
   */
  constructor(deps: TreeDeletionDeps, path: string, unchangedSince: number | null) {
    if (/[^/]\/$/.test(path)) {
      const reason = 'it ends in an empty name, as when a variable is not set';
      throw badPathError(path, `${reason}. If you mean all of it, omit the last slash`);
    }
    if (parsePath(path) === null) throw badPathError(path, pathSyntaxHint);
    if (isInControl(path)) throw badPathError(path, `the cluster manages ${controlDirectory}`);
    this.#deps = deps;
    this.#path = path;
    this.#isConditional = unchangedSince !== null;
    this.#deletableRevisionMax = unchangedSince ?? Number.POSITIVE_INFINITY;
  }

  /** @throws ClusterError, whose effect is unknown if any file was deleted. */
  async run(): Promise<void> {
    try {
      this.#isFile = this.#path !== '/' && (await this.#deps.isFile(this.#path));
      this.#usesTransactionFallback = this.#isFile || this.#deps.isFenced === true;
      this.#changeId = await this.#deps.getChangeId();
      // Check the whole subtree first, so that an existing conflict leaves it intact.
      const conflict = this.#isConditional ? await this.#runPass(true) : null;
      const firstKept = conflict ?? (await this.#runPass(false));
      if (!this.#isConditional || firstKept === null) return;
      const message = `"${firstKept}" was written after revision ${this.#deletableRevisionMax}`;
      throw new ClusterError('ERR_REV_MISMATCH', message);
    } catch (cause) {
      if (this.deletedCount === 0 || !(cause instanceof ClusterError)) throw cause;
      const message = `Cannot delete the rest of "${this.#path}" after ${this.deletedCount} files: ${cause.message}`;
      throw new ClusterError(cause.code, message, { cause, effect: 'unknown' });
    }
  }

  /** Goes through the subtree once, and returns the first newer file. A check stops at that file. */
  async #runPass(isCheck: boolean): Promise<string | null> {
    let firstKept: string | null = null;
    let idleSteps = 0;
    for (let cursor: string | null = null; ;) {
      const step: DeletionStep = await this.#runStep(cursor, isCheck);
      this.revision = step.revision;
      this.deletedCount += step.count;
      this.keptCount += step.kept;
      firstKept ??= step.firstKept;
      if (step.count > 0) this.#deps.onProgress?.(this.deletedCount);
      if (step.next === null || (isCheck && firstKept !== null)) return firstKept;
      if (step.count === 0 && step.kept > 0 && ++idleSteps >= limits.deleteTreeIdleStepsMax) {
        const message = `Files are written below "${this.#path}" faster than the deletion advances; stop the writers and retry`;
        throw new ClusterError('ERR_OVERLOADED', message);
      }
      cursor = step.next;
    }
  }

  async #runStep(cursor: string | null, isCheck: boolean): Promise<DeletionStep> {
    if (this.#usesTransactionFallback) return this.#stepWithTransaction(cursor, isCheck);
    try {
      const step = await this.#deps.sendDeleteStep({
        kind: 'deleteTree',
        path: this.#path,
        from: cursor,
        upTo: Number.isFinite(this.#deletableRevisionMax) ? this.#deletableRevisionMax : null,
        limit: limits.deleteTreeStepFilesMax,
        isCheck,
        changeId: this.#changeId ?? undefined,
      });
      this.#deletableRevisionMax = Math.min(this.#deletableRevisionMax, step.revision - step.count);
      return step;
    } catch (error) {
      // The command is unavailable to a secret that may write only part of the subtree.
      if (cursor !== null || !isRejection(error, ['ERR_ACCESS_DENIED'])) throw error;
      this.#usesTransactionFallback = true;
      return this.#stepWithTransaction(null, isCheck);
    }
  }

  /** Each step is a new listing, so that the node need not retain the deleted files. */
  async #stepWithTransaction(after: string | null, isCheck: boolean): Promise<DeletionStep> {
    const glob = this.#isFile ? this.#path : this.#path.replace(/\/?$/, '/**');
    const limit = limits.transactionOperationsMax - (this.#deps.isFenced ? fencePartCount : 0);
    for (;;) {
      const { at, files } = await this.#deps.walk(glob, after, limit);
      const rev = Math.min(this.#deletableRevisionMax, at);
      this.#deletableRevisionMax = rev;
      const own = files.filter(({ path }) => !isInControl(path));
      const newer = own.filter(({ revision }) => revision > rev);
      const ifTrue = own
        .filter(({ revision }) => !isCheck && revision <= rev)
        .map(({ path }) => ({ kind: 'delete', path, rev }) as const);
      try {
        const { revision } =
          ifTrue.length === 0
            ? { revision: at }
            : await this.#deps.transact({
                kind: 'transact',
                compares: [],
                ifTrue,
                ifFalse: [],
                changeId: this.#changeId ?? undefined,
              });
        const firstKept = newer[0]?.path ?? null;
        const next = files[limit - 1]?.path ?? null;
        return { revision, count: ifTrue.length, kept: newer.length, firstKept, next };
      } catch (error) {
        // The changed file is newer in the next listing, so it causes only one retry.
        if (!isRejection(error, raceCodes)) throw error;
      }
    }
  }
}

/** Returns the error for an unconfirmed deletion of `/`, which stands for the directory `absolute`. */
export function rootDeletionError(absolute: string): ClusterError {
  const remedy = 'If you mean that, pass { unchangedSince: await client.revision() }';
  const [what, alternative] =
    absolute === '/' ? ['tree', ''] : ['namespace', `, or delete "${absolute}" through the client`];
  return new ClusterError(
    'ERR_BAD_PATH',
    `Cannot delete "/": it is the whole ${what}, as when a variable is not set. ${remedy}${alternative}`,
  );
}

/** Implements `Namespace.deleteTree`. `path` is absolute. */
export async function deleteTree(
  { requests, sendFenced }: Senders,
  path: string,
  {
    unchangedSince,
    onProgress,
    ...options
  }: DeleteTreeOptions & { readonly unchangedSince: number },
): Promise<number> {
  if (onProgress !== undefined) checkFunction(onProgress, 'onProgress option');
  const action = `Cannot delete ${checkString(path, 'path')}`;
  const deps: TreeDeletionDeps = {
    isFile: async (at) =>
      (await requests.read(action, { kind: 'stat', path: at }, options)).what === 'file',
    sendDeleteStep: (request) => requests.send(action, request, options),
    transact: (request) =>
      sendFenced?.(action, request, options) ?? requests.send(action, request, options),
    isFenced: sendFenced !== null,
    walk: async (glob, after, limit) => {
      const listing = requests.createListing<{ readonly path: string; readonly revision: number }>(
        { after: after ?? undefined, limit },
        (file) => file.path,
        async (part, freshness) => {
          const request = { kind: 'walk', glob, ...part } as const;
          const page = await requests.read(action, request, options, freshness);
          return { ...page, items: page.files.map(({ path, revision }) => ({ path, revision })) };
        },
      );
      const files = await listing.toArray();
      return { at: listing.at ?? 0, files };
    },
    getChangeId: async () => {
      if (!requests.deps.connections.isConnected) await requests.fetchRevision(options);
      return requests.getChangeId() ?? requests.createChangeId();
    },
    onProgress,
  };
  const upTo = unchangedSince === -1 ? null : Math.max(0, unchangedSince);
  const deletion = new TreeDeletion(deps, path, upTo);
  await deletion.run();
  return deletion.deletedCount;
}
