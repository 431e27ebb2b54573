// The programs that follow a configuration through this node. Each belongs to its connection.
import { limits } from '../../../../base/index.ts';
import { ancestorPaths, type Glob, type Path, parsePath } from '../../../../core/paths/index.ts';
import { pause } from '../../../../io/async/index.ts';
import type { Clock, Timer } from '../../../../io/interfaces/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigState,
  type ConfigSurvey,
  type ConfigVerdict,
  isBriefQuery,
  measureUnread,
  type NativeReply,
  programsAreReturning,
  sizeOfConfigFiles,
  sizeOfConfigProgram,
} from '../../../../protocol/native/index.ts';
import type { NodeHandle } from '../../../node/index.ts';
import type { Scope } from '../auth/scope.ts';
import type { ClientConnection } from '../common/client-connection.ts';
import { type ResponseGate, ResponseSlot } from '../flow/response-gate.ts';
import { estimates } from '../memory/estimates.ts';

export type FollowerConnection = {
  readonly client: ClientConnection;
  readonly programName: string;
  readonly responseGate: ResponseGate;
  readonly sendReply: (reply: NativeReply) => void;
};

/** Returns true if the file at `path`, or one below it, may be readable. */
export const maySee = (scope: Scope | null, path: Path): boolean =>
  scope === null || scope.mayRead(path) || scope.mayReadBelow(path);

/** The library truncates its own, and a slice here would keep all of a longer text in memory. */
const boundProblem = (problem: string | null): string | null =>
  (problem?.length ?? 0) > limits.configProblemCharsMax ? 'its message is too long' : problem;

type ProbeResponse = Pick<ConfigProgram, 'verdict' | 'problem' | 'unread'> &
  Pick<ConfigVerdict, 'documents'>;
const silence: ProbeResponse = { verdict: 'silent', problem: null };

export class Follower {
  readonly id: string;
  /** The followed path or glob. */
  readonly path: string;
  readonly glob: Glob | null;
  /** The followed path, or the directory that contains all matches of the glob. */
  readonly base: Path;
  readonly connection: FollowerConnection;
  readonly #tag: number;
  #state: ConfigState;
  readonly #onResponseByProbe = new Map<number, (response: ProbeResponse) => void>();
  #lastProbeId = 0;

  constructor(
    connection: FollowerConnection,
    tag: number,
    id: string,
    target: Path | Glob,
    state: ConfigState,
  ) {
    this.connection = connection;
    this.#tag = tag;
    this.id = id;
    this.glob = typeof target === 'string' ? null : target;
    this.path = typeof target === 'string' ? target : target.text;
    this.base = typeof target === 'string' ? target : target.baseDirectory;
    this.#state = { ...state, problem: boundProblem(state.problem) };
  }

  get isRejecting(): boolean {
    return this.#state.problem !== null;
  }

  notify(isStale: boolean): void {
    this.connection.sendReply({ kind: 'configNotice', tag: this.#tag, isStale });
  }

  /** `probeId` is 0 unless the report responds to a probe, and only then is there a verdict. */
  onReport(
    state: ConfigState,
    probeId: number,
    { documents, problem, unread }: ConfigVerdict,
  ): void {
    this.#state = { ...state, problem: boundProblem(state.problem) };
    const verdict = problem === null ? 'accepts' : 'rejects';
    this.#onResponseByProbe.get(probeId)?.({
      verdict,
      documents,
      problem: boundProblem(problem),
      unread: measureUnread(unread) > limits.configProblemCharsMax ? undefined : unread,
    });
  }

  /** Sends a probe once there is memory for it. Returns a function that ends it as silent. */
  probe(query: ConfigQuery, onResponse: (response: ProbeResponse) => void): () => void {
    const { client, responseGate, sendReply } = this.connection;
    const probeId = ++this.#lastProbeId;
    const send = (): void => {
      if (!slot.reserve(estimates.responseItem + sizeOfConfigFiles(query.files))) return;
      slot.release();
      // The permissions may have changed during the wait.
      if (client.getRefusal('read') !== null || client.hasUnconfirmedPermissions) return;
      const files = query.files.filter(({ path }) => this.mayReceive(path as Path, query.isOffer));
      sendReply({ kind: 'configProbe', tag: this.#tag, probeId, ...query, files });
    };
    const slot = new ResponseSlot(responseGate, send);
    const finish = (response: ProbeResponse): void => {
      if (!this.#onResponseByProbe.delete(probeId)) return;
      slot.release();
      onResponse(response);
    };
    this.#onResponseByProbe.set(probeId, finish);
    send();
    return () => finish(silence);
  }

  mayReceive(path: Path, isOffer: boolean): boolean {
    const { scope } = this.connection.client;
    return isOffer ? scope?.mayRead(path) !== false : maySee(scope, path);
  }

  /** Returns the program's entry for a probe with `files`, and then those of the documents that it rejects. */
  describe(
    node: string,
    files: ConfigQuery['files'],
    { documents = [], ...response }: ProbeResponse,
  ): [ConfigProgram, ...ConfigProgram[]] {
    const { client, programName: name } = this.connection;
    const { isDocument, revision } = this.#state;
    const { glob, id, path } = this;
    const program = {
      id,
      name,
      address: client.author.address,
      node,
      path,
      isDocument,
      revision,
      ...response,
    };
    if (glob === null) return [program];
    const isMatch = (file: { readonly path: string }): boolean =>
      file.path.length <= limits.pathBytesMax &&
      parsePath(file.path) !== null &&
      glob.matches(file.path as Path) &&
      this.mayReceive(file.path as Path, true);
    const [only] = files;
    if (files.length === 1 && only !== undefined && glob.matches(only.path as Path))
      return [
        { ...program, path: only.path, isDocument: true, revision: documents[0]?.revision ?? 0 },
      ];
    const rejected = response.verdict === 'rejects' ? documents.filter(isMatch) : [];
    const entries = rejected.map((one) => ({
      ...program,
      ...one,
      isDocument: true,
      problem: boundProblem(one.problem),
      unread: undefined,
    }));
    return [{ ...program, isDocument: false }, ...entries];
  }

  /** The program may still be running, so it stays in the open surveys, as silent. */
  endProbes(): void {
    for (const finish of this.#onResponseByProbe.values()) finish(silence);
  }
}

export const tooManyPrograms = 'it has too many programs to list';

const stalenessCheckMs = 1000;
const earlyTimerMs = 50;

export class ConfigFollowers {
  readonly #clock: Clock;
  readonly #node: Pick<NodeHandle, 'stateAgeMs' | 'timeoutScale'>;
  readonly #followersByPath = new Map<Path, Set<Follower>>();
  #timer: Timer | null = null;
  /** When the node's state was last known to be current, or `null` while there are no followers. */
  #currentAtMs: number | null = null;
  #isStale = false;
  #returnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, node: Pick<NodeHandle, 'stateAgeMs' | 'timeoutScale'>) {
    this.#clock = clock;
    this.#node = node;
  }

  /** Records that programs may have failed to connect until now, and are about to try again. */
  expectReturns(): void {
    this.#returnedAtMs = this.#clock.now() + limits.configReturnMs;
  }

  *#listAll(): Generator<Follower> {
    for (const followers of this.#followersByPath.values()) yield* followers;
  }

  /** The programs that reject their stored configuration. */
  countRejecting(): number {
    let count = 0;
    for (const follower of this.#listAll()) if (follower.isRejecting) count++;
    return count;
  }

  add(follower: Follower): void {
    if (this.#timer === null) this.#checkStaleness();
    const { base } = follower;
    this.#followersByPath.set(base, (this.#followersByPath.get(base) ?? new Set()).add(follower));
    follower.notify(this.#isStale);
  }

  remove(follower: Follower): void {
    const followers = this.#followersByPath.get(follower.base);
    followers?.delete(follower);
    if (followers?.size === 0) this.#followersByPath.delete(follower.base);
    follower.endProbes();
    if (this.#followersByPath.size > 0) return;
    this.#timer?.cancel();
    [this.#timer, this.#currentAtMs] = [null, null];
  }

  /** A watch stays open and quiet on a node that has lost the leader, so its program needs a notice. */
  #checkStaleness(): void {
    const nowMs = this.#clock.now();
    const ageMs = this.#node.stateAgeMs(true);
    if (ageMs !== null) this.#currentAtMs = nowMs - ageMs;
    const staleMs = limits.configStaleMs * this.#node.timeoutScale;
    const isStale = this.#currentAtMs === null || nowMs - this.#currentAtMs > staleMs;
    if (isStale !== this.#isStale) for (const follower of this.#listAll()) follower.notify(isStale);
    this.#isStale = isStale;
    this.#timer = this.#clock.after(stalenessCheckMs, () => this.#checkStaleness());
  }

  /**
   * Returns the followers that a query concerns, each with the files of an offer that are its own. The follower of
   * a glob also gets the paths of another query, because it reports only on the documents at or below them.
   */
  #select({ files, isOffer }: ConfigQuery): Map<Follower, ConfigQuery['files']> {
    const selected = new Map<Follower, ConfigQuery['files'][number][]>();
    for (const file of files) {
      const path = file.path as Path;
      for (const above of [path, ...ancestorPaths(path)]) {
        for (const follower of this.#followersByPath.get(above) ?? []) {
          const { glob } = follower;
          if (!follower.mayReceive(path, isOffer)) continue;
          const isAbove = !isOffer && glob?.mayStartWith(path === '/' ? path : `${path}/`);
          if (glob !== null && !glob.matches(path) && !isAbove) continue;
          const own = selected.get(follower) ?? [];
          selected.set(follower, own);
          if (isOffer || glob !== null) own.push(file);
        }
      }
    }
    if (isOffer) return selected;
    const queried = new Set(files.map(({ path }) => path));
    for (const [path, followers] of this.#followersByPath) {
      if (ancestorPaths(path).some((above) => queried.has(above)))
        for (const follower of followers)
          selected.set(follower, follower.glob === null ? [] : [{ path, body: null }]);
    }
    return selected;
  }

  /** Probes the followers that a query concerns, and resolves when all have responded or the time is up. */
  async probe(query: ConfigQuery, node: string): Promise<ConfigSurvey> {
    const getDelayMs = (): number => this.#returnedAtMs - this.#clock.now();
    if (getDelayMs() > 0 && !isBriefQuery(query)) await pause(this.#clock, getDelayMs());
    // A timer may fire a moment early.
    const isEarly = getDelayMs() > (isBriefQuery(query) ? 0 : earlyTimerMs);
    const { programs, unchecked } = await this.#probeConnected(query, node);
    return { programs, unchecked: isEarly ? [{ node, reason: programsAreReturning }] : unchecked };
  }

  #probeConnected(query: ConfigQuery, node: string): Promise<ConfigSurvey> {
    const all = [...this.#select(query)];
    const selected = all.slice(0, limits.configSurveyProgramsMax);
    const unchecked = all.length > selected.length ? [{ node, reason: tooManyPrograms }] : [];
    const programs: ConfigProgram[] = [];
    if (selected.length === 0) return Promise.resolve({ programs, unchecked });
    let openCount = selected.length;
    let documentBytesLeft = limits.configSurveyBytesMax / 2;
    return new Promise((resolve) => {
      const timer = this.#clock.after(query.waitMs, () => {
        for (const giveUp of giveUps) giveUp();
      });
      const giveUps = selected.map(([follower, files]) =>
        follower.probe({ ...query, files }, (response) => {
          const [program, ...documents] = follower.describe(node, files, response);
          programs.push(program);
          // The program's own entry counts the documents that are left out.
          for (const document of documents) {
            documentBytesLeft -= sizeOfConfigProgram(document);
            if (documentBytesLeft >= 0) programs.push(document);
          }
          if (--openCount > 0) return;
          timer.cancel();
          resolve({ programs, unchecked });
        }),
      );
    });
  }
}
