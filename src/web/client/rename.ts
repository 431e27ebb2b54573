import type { Client } from '../../client/index.ts';
import { checkWrite } from '../../operations/config/write-check.ts';
import { listFiles } from '../../operations/files/listing.ts';
import { applySteps } from '../../operations/files/steps.ts';
import { planTransfer } from '../../operations/files/transfer.ts';
import { RequestError } from '../api.ts';
import { formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber } from '../format.ts';
import { canWrite } from '../session.ts';
import { openWriter, toStepsFailure, withReader } from './connection.ts';
import { findFirstObjection, type Objection } from './programs.ts';

type RenameSteps = {
  readonly confirm: (objection: Objection | null) => Promise<boolean>;
  readonly showProgress: (text: string) => void;
};

/** Moves a file or a directory as `doozer mv` does, but replaces nothing. A second attempt continues the same change. */
export class Rename {
  /** Set once a file may have moved. */
  target: string | null = null;
  movedCount = 0;
  readonly #source: string;
  readonly #revision: number | null;
  #writer: Client | null = null;
  /** The files at the source before an attempt that has failed, or 0. */
  #attemptedCount = 0;

  /** `revision` is that of the file which the user has seen, or `null` for a directory. */
  constructor(source: string, revision: number | null) {
    this.#source = source;
    this.#revision = revision;
  }

  /** Counts the files that an attempt without a response has moved. */
  async settle(): Promise<void> {
    if (this.#attemptedCount === 0 || this.target === null) return;
    const [source, target] = [this.#source, this.target];
    const [left, arrived] = await withReader((client) =>
      Promise.all([listFiles(client, source), listFiles(client, target)]),
    );
    this.movedCount += Math.max(
      0,
      Math.min(arrived.length - this.movedCount, this.#attemptedCount - left.length),
    );
    this.#attemptedCount = 0;
  }

  /** Resolves with false if a program objects, and the user then cancels. */
  async run(target: string, { confirm, showProgress }: RenameSteps): Promise<boolean> {
    const request = {
      source: this.#source,
      target,
      isDirectory: this.#revision === null,
      isMove: true,
      ifAbsent: true,
    };
    const plan = await withReader((client) => planTransfer(client, request));
    const count = plan.sourcePaths.length;
    if (count + this.movedCount === 0)
      throw new RequestError(
        'conflict',
        `${formatPath(this.#source)} was moved or deleted in the meantime`,
      );
    const seen = this.#revision;
    if (
      seen !== null &&
      (await withReader((client) => client.get(this.#source)))?.revision !== seen
    )
      throw new RequestError('conflict', `${formatPath(this.#source)} was changed in the meantime`);
    const [owned] = plan.ownedPaths;
    if (owned !== undefined)
      throw new RequestError(
        'rejected',
        `${formatPath(owned)} has a lease, so it belongs to a running program`,
      );
    const denied = plan.targetPaths.find((path) => !canWrite(path));
    if (denied !== undefined)
      throw new RequestError('rejected', `You have no permission to write ${formatPath(denied)}`);
    if (
      !(await confirm(
        await withReader((client) =>
          findFirstObjection(checkWrite(client, plan.offered, plan.readOffered)),
        ),
      ))
    )
      return false;
    const total = formatCount(this.movedCount + count, 'file');
    const formatProgress = (): string => `Moved ${formatNumber(this.movedCount)} of ${total}`;
    const onDone = ({ length }: readonly unknown[]): void => {
      this.movedCount += length;
      this.#attemptedCount -= length;
      showProgress(formatProgress());
    };
    this.target = target;
    this.#attemptedCount = count;
    this.#writer ??= openWriter({ action: 'rename' });
    try {
      await applySteps(this.#writer, plan.readSteps(), {
        name: 'the rename',
        resumeAdvice: 'try again',
        onDone,
      });
    } catch (error) {
      throw toStepsFailure(error, this.movedCount === 0 ? null : formatProgress());
    }
    return true;
  }

  close(): void {
    void this.#writer?.close();
  }
}
