import { decodeUtf8 } from '../../src/base/index.ts';
import type { ClientRequest, ClientResponse, HistoryOperation } from '../history.ts';
import { Violation } from '../witness.ts';
import { matchesPartially } from './matches-partially.ts';
import { isDue } from './naive/expiry.ts';
import { type NaiveTree, toWrittenBy } from './naive/tree.ts';
import { formatOperation } from './text.ts';

type ReadRequest = Extract<ClientRequest, { readonly kind: 'get' | 'stat' | 'list' | 'walk' }>;

export type ReadCheckerDeps = {
  readonly tree: NaiveTree;
  /**
   * Returns the first revision at or after this one that ends an entry. Reads are served from such
   * states.
   */
  readonly getEntryEndRevision: (revision: number) => number;
  /** Whether REV may have been answered without a quorum, after the timeout. */
  readonly mayHaveSkippedQuorum: (operation: HistoryOperation) => boolean;
};

/**
 * Checks these rules:
 *
 * - `linearizable`: a read of the current state matches a state between the latest one known when
 *   it started and the latest one applied when it completed. A read at a revision returns that
 *   state. No read returns a future state.
 * - `wait`: a wait returns the first matching event.
 */
export class ReadChecker {
  readonly #deps: ReadCheckerDeps;

  constructor(deps: ReadCheckerDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the earliest revision that the read can have seen, or `null` if the response does not
   * constrain it.
   */
  linearize(operation: HistoryOperation, floor: number): number | null {
    const { asked, told, ceiling } = operation;
    if (told === null || told.kind === 'unknown') return null;
    const from = asked.kind === 'wait' ? asked.from : 'at' in asked ? (asked.at ?? 0) : 0;
    if (told.kind === 'refused' && told.code === 'ERR_COMPACTED' && from > ceiling) {
      throw new Violation(
        'wait',
        `a future revision was reported as compacted: ${formatOperation(operation)}`,
      );
    }
    switch (asked.kind) {
      case 'rev':
        return told.kind === 'revision' ? this.#checkRev(operation, told.revision, floor) : null;
      case 'wait':
        return told.kind === 'event' ? this.#checkWait(operation, asked, told.event) : null;
      case 'get':
      case 'stat':
      case 'list':
      case 'walk':
        if (told.kind === 'refused' && !stateErrorCodes.includes(told.code)) return null;
        return this.#checkRead(operation, asked, told, floor);
      default:
        return null;
    }
  }

  #checkRev(operation: HistoryOperation, revision: number, floor: number): number | null {
    const isStale = revision < floor;
    if (isStale && this.#deps.mayHaveSkippedQuorum(operation)) return null;
    if (!isStale && revision <= operation.ceiling) return revision;
    throw new Violation(
      'linearizable',
      `the result is in the future, or older than the known revision ${floor}: ${formatOperation(operation)}`,
    );
  }

  #checkWait(
    operation: HistoryOperation,
    { glob, from }: Extract<ClientRequest, { kind: 'wait' }>,
    event: Extract<ClientResponse, { kind: 'event' }>['event'],
  ): number {
    const first = this.#deps.tree.matchingEvents(glob, from, operation.ceiling).next().value;
    if (first !== undefined && matchesPartially(event, first)) return event.revision;
    throw new Violation(
      glob === '/**' ? 'follower' : 'wait',
      `expected ${first?.kind} ${first?.path} at ${first?.revision} first: ${formatOperation(operation)}`,
    );
  }

  #checkRead(
    operation: HistoryOperation,
    asked: ReadRequest,
    told: ClientResponse,
    floor: number,
  ): number | null {
    const { getEntryEndRevision } = this.#deps;
    const { at, least } = asked;
    const seen = at === null ? getReadRevision(told) : Math.max(1, at);
    const from = Math.max(at === null ? (least ?? floor) : 1, seen ?? 0);
    const to = Math.min(operation.ceiling, seen ?? operation.ceiling);
    for (let revision = from; revision <= to; revision++) {
      const state = at === null ? revision : getEntryEndRevision(revision);
      const matchesAt = (timeMs: number): boolean =>
        matchesPartially(
          { ...told, state: undefined },
          this.#expectedResponse(asked, state, timeMs),
        );
      if (!(at === null ? this.#deps.tree.getTimesAt(state) : [0]).some(matchesAt)) continue;
      // A local read may be stale, so it does not constrain later operations.
      return least === undefined ? revision : null;
    }
    throw new Violation(
      'linearizable',
      `no state from ${from} to ${to} matches: ${formatOperation(operation)}`,
    );
  }

  /** Returns the expected response for the state at `revision`, which hides files that are due at `timeMs`. */
  #expectedResponse(asked: ReadRequest, revision: number, timeMs: number): ClientResponse {
    const { tree } = this.#deps;
    if (asked.kind === 'walk') {
      const files = tree.walk(asked.glob, revision).map(([path, { body, changed }]) => {
        return { path, body: decodeUtf8(body), revision: changed };
      });
      return { kind: 'files', files };
    }
    const { kind, path } = asked;
    const stored = tree.fileAt(path, revision);
    const file = kind !== 'list' && isDue(stored, timeMs) ? null : stored;
    const isDirectory = file === null && tree.isDirectory(path, revision);
    if (kind === 'get') {
      if (isDirectory) return { kind: 'refused', code: 'ERR_IS_DIRECTORY' };
      if (file === null) return { kind: 'value', file };
      const { body, changed: revision, created, lease } = file;
      const by = toWrittenBy(file);
      return { kind: 'value', file: { body: decodeUtf8(body), revision, created, lease, by } };
    }
    const names = isDirectory ? tree.namesAt(path, revision) : [];
    if (kind === 'list') {
      if (isDirectory) return { kind: 'names', names };
      return { kind: 'refused', code: file === null ? 'ERR_NO_ENTRY' : 'ERR_NOT_DIRECTORY' };
    }
    if (file !== null) {
      return { kind: 'stat', what: 'file', revision: file.changed, count: file.body.length };
    }
    const what = isDirectory ? 'directory' : 'missing';
    return { kind: 'stat', what, revision: 0, count: names.length };
  }
}

/** Errors that depend on the state of the tree. */
const stateErrorCodes: readonly string[] = [
  'ERR_IS_DIRECTORY',
  'ERR_NOT_DIRECTORY',
  'ERR_NO_ENTRY',
];

/** Returns the revision of the state that was read, if the response includes it. */
export const getReadRevision = (told: ClientResponse): number | null =>
  told.kind === 'value' || told.kind === 'names' || told.kind === 'files'
    ? (told.state ?? null)
    : null;
