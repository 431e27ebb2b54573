// Records an operation that replaces a node's data, from before its first slow step until it is
// complete. `doozerd restore` marks the identity file instead, which earlier releases respect too.

import { ClusterError, concatBytes, formatShellCommand } from '../../base/index.ts';
import type { Disk } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { readWrapped, writeWrapped } from './format/envelope.ts';
import { encodeFlag, encodeText } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import { retryWithSpace } from './startup-space.ts';

export type Intent = {
  /** True if a starting node repeats the operation. It must then only not bootstrap an empty cluster. */
  readonly isRepeatedByStart: boolean;
  /** The operation and how to finish it, as phrases for the operator. */
  readonly operation: string;
  readonly remedy: string;
};

const format = { magic: 'dzr-todo', version: 1 };

const unreadableIntent: Intent = {
  isRepeatedByStart: false,
  operation: 'an operation whose record is damaged',
  remedy: 'repeat the last command that used this directory',
};

export class IntentFile {
  readonly #disk: Disk;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async read(): Promise<Intent | null> {
    const body = await readWrapped(this.#disk, dataDirNames.intent, format);
    if (body === null) return null;
    if (typeof body === 'string') return unreadableIntent;
    const reader = new Reader(body, dataDirNames.intent);
    return { isRepeatedByStart: reader.flag(), operation: reader.text(), remedy: reader.text() };
  }

  async record({ isRepeatedByStart, operation, remedy }: Intent): Promise<void> {
    const body = concatBytes([
      encodeFlag(isRepeatedByStart),
      encodeText(operation),
      encodeText(remedy),
    ]);
    const write = () => writeWrapped(this.#disk, dataDirNames.intent, format, body);
    await retryWithSpace(this.#disk, write);
  }

  async clear(): Promise<void> {
    if (!(await this.#disk.exists(dataDirNames.intent))) return;
    await this.#disk.remove(dataDirNames.intent);
    await this.#disk.syncDirectory('');
  }

  /** @throws ERR_BAD_ARGUMENT, with advice, if an unfinished operation forbids the step. */
  async permit(step: 'start' | 'empty bootstrap'): Promise<void> {
    const intent = await this.read();
    if (intent === null || (step === 'start' && intent.isRepeatedByStart)) return;
    const { name } = this.#disk;
    const abandon = formatShellCommand(['rm', `${name}/${dataDirNames.intent}`]);
    const result = intent.isRepeatedByStart ? 'start empty' : 'use the directory as it is';
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use "${name}": ${intent.operation} was interrupted. To finish it, ${intent.remedy}. To abandon it and ${result}, run \`${abandon}\``,
    );
  }
}
