import {
  type ClientHistory,
  type ClientRequest,
  type ClientResponse,
  getHighestRevision,
  type HistoryOperation,
} from '../history.ts';
import type { Task } from './tasks.ts';

const hotPaths = ['/hot/a', '/hot/b', '/hot/deep/c', '/hot'] as const;

/**
 * Tracks what one client has seen, and turns tasks into requests: those of the legacy protocol, and
 * local reads.
 */
export class PlainRequester {
  readonly name: string;
  readonly history: ClientHistory;
  #uniqueBodyCounter = 0;
  /** The last revision seen for each path. */
  readonly #revisionByPath = new Map<string, number>();
  readonly #ownPaths: string[] = [];
  /** The highest revision that this client has seen. */
  #highestSeenRevision = 0;

  constructor(name: string, history: ClientHistory) {
    this.name = name;
    this.history = history;
  }

  /** Builds the request for a task from what this client has seen so far. */
  buildRequest({ verb, randomChoice, paddingBytes }: Task): ClientRequest {
    const hot = hotPaths[randomChoice % 3] as string;
    const past =
      this.#highestSeenRevision < 2
        ? null
        : Math.max(1, this.#highestSeenRevision - (randomChoice % 40));
    const at = randomChoice % 4 === 0 ? past : null;
    switch (verb) {
      case 'create': {
        const path = `/new/${this.name}/${this.#uniqueBodyCounter}`;
        this.#ownPaths.push(path);
        return {
          kind: 'set',
          path,
          body: this.createUniqueBody(paddingBytes),
          guard: randomChoice % 2 === 0 ? 0 : -1,
        };
      }
      case 'overwrite': {
        // Sometimes write to a directory or below a file, which the tree rejects.
        const path =
          randomChoice % 23 === 0 ? '/hot' : randomChoice % 29 === 0 ? '/hot/a/below' : hot;
        return { kind: 'set', path, body: this.createUniqueBody(paddingBytes), guard: -1 };
      }
      case 'exchange':
        return {
          kind: 'set',
          path: hot,
          body: this.createUniqueBody(paddingBytes),
          guard: this.getKnownRevision(hot),
        };
      case 'delete': {
        const path = randomChoice % 3 > 0 ? (this.#pickOwnPath(randomChoice) ?? hot) : hot;
        return {
          kind: 'delete',
          path,
          guard: randomChoice % 5 === 0 ? this.getKnownRevision(hot) : -1,
        };
      }
      case 'nop':
      case 'rev':
        return { kind: verb };
      case 'get':
        return { kind: 'get', path: this.#pickPath(randomChoice), at: null };
      case 'getAt':
        return { kind: 'get', path: this.#pickPath(randomChoice), at: past };
      case 'stat':
        return { kind: 'stat', path: this.#pickPath(randomChoice), at };
      case 'list':
        return { kind: 'list', path: '/hot', at };
      case 'walk':
        return { kind: 'walk', glob: randomChoice % 3 === 0 ? '/new/*/*' : '/hot/**', at: null };
      case 'wait': {
        const from = Math.max(1, this.#highestSeenRevision - (randomChoice % 20));
        return { kind: 'wait', glob: randomChoice % 3 === 0 ? hot : '/hot/**', from };
      }
      case 'near':
        return this.#buildLocalRead(randomChoice);
      default:
        throw new TypeError(`${verb} is not a legacy task`);
    }
  }

  recordRequest(asked: ClientRequest): HistoryOperation {
    return this.history.recordRequest(this.name, asked);
  }

  /** Records a response in the history, and remembers it for later requests. */
  recordResponse(operation: HistoryOperation, response: ClientResponse): void {
    this.history.recordResponse(operation, response);
    const { asked } = operation;
    this.#highestSeenRevision = Math.max(this.#highestSeenRevision, getHighestRevision(response));
    const isNewest = asked.kind === 'get' && asked.at === null && asked.least === undefined;
    if (response.kind === 'wrote' && asked.kind === 'set') {
      this.#revisionByPath.set(asked.path, response.revision ?? 0);
    } else if (response.kind === 'wrote' && asked.kind === 'delete') {
      this.#revisionByPath.delete(asked.path);
    } else if (response.kind === 'value' && isNewest) {
      this.#revisionByPath.set(asked.path, response.file?.revision ?? 0);
    }
  }

  /** Returns a body that is unique within the run. */
  protected createUniqueBody(bulk: number): string {
    return `${this.name}.${this.#uniqueBodyCounter++}${bulk === 0 ? '' : ` ${'x'.repeat(bulk)}`}`;
  }

  /** Returns the last revision seen for a path, or 0. */
  protected getKnownRevision(path: string): number {
    return this.#revisionByPath.get(path) ?? 0;
  }

  /** Builds a local read, which one node serves without a quorum. */
  #buildLocalRead(choice: number): ClientRequest {
    const fresh = { at: null, least: choice % 3 === 0 ? 0 : this.#highestSeenRevision };
    const path = this.#pickPath(choice >>> 2);
    switch (choice % 5) {
      case 0:
        return { kind: 'stat', path, ...fresh };
      case 1:
        return { kind: 'list', path: '/hot', ...fresh };
      case 2:
        return { kind: 'walk', glob: '/hot/**', ...fresh };
      default:
        return { kind: 'get', path, ...fresh };
    }
  }

  #pickOwnPath(choice: number): string | undefined {
    return this.#ownPaths[choice % Math.max(1, this.#ownPaths.length)];
  }

  #pickPath(choice: number): string {
    const mine = choice % 3 === 0 ? this.#pickOwnPath(choice) : undefined;
    return mine ?? (hotPaths[choice % hotPaths.length] as string);
  }
}
