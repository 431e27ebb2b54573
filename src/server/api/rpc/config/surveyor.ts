// Sends a client's query about a configuration to the programs on every member and replica. The
// client's node checks its permissions, and passes the query on as an operator.
import { ClusterError, limits, truncateForMessage } from '../../../../base/index.ts';
import { compileGlob, type Path, parsePath, pathSyntaxHint } from '../../../../core/paths/index.ts';
import { pause } from '../../../../io/async/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  findObjection,
  isBriefQuery,
  memberIsAway,
  replicaIsAway,
  sizeOfConfigFiles,
  sizeOfConfigProgram,
} from '../../../../protocol/native/index.ts';
import type { NodeHandle, NodeStatus } from '../../../node/index.ts';
import type { Scope } from '../auth/scope.ts';
import type { ClientConnection } from '../common/client-connection.ts';
import type { ReplicaByConnection } from '../common/feed-readers.ts';
import { listExpectedReplicas } from '../common/replica-records.ts';
import type { NodeInfo } from '../native/answers.ts';
import { type ConfigFollowers, maySee, tooManyPrograms } from './followers.ts';
import type { LeaseHolders } from './lease-holders.ts';

type SurveyorDeps = {
  readonly clock: Clock;
  readonly node: NodeHandle;
  readonly nodeInfo: NodeInfo;
  readonly replicas: ReplicaByConnection;
  readonly followers: ConfigFollowers;
  readonly leaseHolders: LeaseHolders;
};

/** A node needs time beyond that of its own replicas, so that it can report their silence. */
const hopMs = 500;
/** Includes connecting. A list of locks is most needed in an outage, and is useful without the names. */
const leaseHopMs = 150;
/** In a brief survey, each level of replicas has this much less time than the one before it. */
const briefHopMs = 20;

const noResponse = 'it does not respond';

const verdictOrder = { rejects: 0, silent: 1, accepts: 2 } as const;

export class ConfigSurveyor {
  readonly #deps: SurveyorDeps;
  #openCount = 0;
  /** The nodes that were still away after a survey had waited for their programs, and have not been seen since. */
  readonly #awaySinceMsByAddress = new Map<string, number>();

  constructor(deps: SurveyorDeps) {
    this.#deps = deps;
  }

  /**
   * Surveys the whole cluster or, for a query that a node has passed on with `hopsLeft`, this node and its
   * replicas.
   *
   * @throws ERR_ACCESS_DENIED; ERR_BAD_PATH; ERR_TOO_LARGE; ERR_OVERLOADED.
   */
  async survey(
    client: ClientConnection,
    given: ConfigQuery,
    hopsLeft: number | null = null,
  ): Promise<ConfigSurvey> {
    const refusal =
      client.getRefusal(hopsLeft === null ? 'read' : 'operate') ?? checkQuery(client, given);
    if (refusal !== null) throw refusal;
    const { isForLeases, isOffer, revision } = given;
    const files = isOffer ? given.files : given.files.map(({ path }) => ({ path, body: null }));
    const query = {
      files,
      isForLeases,
      isOffer,
      revision,
      waitMs: Math.min(given.waitMs, limits.configSurveyMsMax),
    };
    if (hopsLeft !== null)
      return this.#merge(
        await this.#surveyBranch(query, Math.min(hopsLeft, limits.configSurveyHopsMax)),
      );
    const openMax = isBriefQuery(query) ? limits.configBriefSurveysMax : limits.configSurveysMax;
    if (this.#openCount >= openMax)
      throw new ClusterError(
        'ERR_OVERLOADED',
        'Too many configurations are being checked; try again',
      );
    this.#openCount++;
    try {
      const { programs, unchecked } = await this.#surveyCluster(query);
      const { scope } = client;
      // Like its author, the holder of a file is only for those who may read the file itself.
      const visible = programs.filter(
        ({ path }) => !isForLeases || scope === null || scope.mayRead(path as Path),
      );
      return { programs: visible.flatMap((program) => redact(program, scope)), unchecked };
    } finally {
      this.#openCount--;
    }
  }

  get #address(): string {
    return this.#deps.nodeInfo.address();
  }

  /** The programs of a node that has just failed are on no node, so the others are queried again once they have moved. */
  async #surveyCluster(query: ConfigQuery): Promise<ConfigSurvey> {
    const { clock } = this.#deps;
    if (query.isForLeases || isBriefQuery(query)) return this.#surveyAll(query, []);
    const first = await this.#surveyAll(query, this.#listLongAwayMembers());
    const failed = listFailed(first);
    const away = this.#awaySinceMsByAddress;
    for (const address of away.keys()) if (!failed.includes(address)) away.delete(address);
    const recent = first.unchecked
      .filter(
        ({ node, reason }) =>
          reason === noResponse || (reason === replicaIsAway && !away.has(node)),
      )
      .map(({ node }) => node);
    if (recent.length === 0 || findObjection(first) !== null) return first;
    const { peers } = this.#deps.node.status();
    const isConnected = (address: string): boolean =>
      peers.some((peer) => peer.address === address && peer.isLinked) ||
      first.replicas?.includes(address) === true;
    const unlinked = this.#listUnlinkedPeers().map(({ address }) => address);
    await pause(
      clock,
      recent.some(isConnected) ? limits.configSilentFailoverMs : limits.configFailoverMs,
    );
    const stopped = this.#listUnlinkedPeers()
      .filter(({ address, isRestarting }) => isRestarting || unlinked.includes(address))
      .map(({ address }) => address)
      .filter((address) => failed.includes(address));
    const second = await this.#surveyAll(query, stopped);
    for (const address of listFailed(second))
      if (failed.includes(address)) away.set(address, clock.now());
    return second;
  }

  /** A replica has no links, so it cannot tell which members are down. */
  #listUnlinkedPeers(): NodeStatus['peers'] {
    const { peers, replica } = this.#deps.node.status();
    return replica ? [] : peers.filter(({ isLinked }) => !isLinked);
  }

  #listLongAwayMembers(): string[] {
    if (this.#awaySinceMsByAddress.size === 0) return [];
    const nowMs = this.#deps.clock.now();
    return this.#listUnlinkedPeers()
      .filter(({ address, silentMs }) => {
        const sinceMs = this.#awaySinceMsByAddress.get(address);
        return sinceMs !== undefined && (silentMs ?? Number.POSITIVE_INFINITY) >= nowMs - sinceMs;
      })
      .map(({ address }) => address);
  }

  async #surveyAll(query: ConfigQuery, awayMembers: readonly string[]): Promise<ConfigSurvey> {
    const { node } = this.#deps;
    const members = [...node.status().raft.membership.addresses];
    const others = members.filter(([id]) => id !== node.id).map(([, address]) => address);
    const hops = limits.configSurveyHopsMax;
    const [own, rest] = await Promise.all([
      this.#surveyBranch(query, hops),
      Promise.all(
        others.map(async (address) =>
          awayMembers.includes(address)
            ? skip(address, memberIsAway)
            : this.#passOn(address, query, hops),
        ),
      ),
    ]);
    if (members.length === 0) rest.push(skip(this.#address, 'it does not know the members yet'));
    const survey = this.#merge([...own, ...rest]);
    const reached = new Set(survey.replicas);
    const missing = listExpectedReplicas(node.view())
      .filter(({ address, id }) => id !== node.id && !reached.has(address))
      .map(({ address }) => ({ node: address, reason: replicaIsAway }));
    return { ...survey, unchecked: [...survey.unchecked, ...missing] };
  }

  async #surveyBranch(query: ConfigQuery, hopsLeft: number): Promise<ConfigSurvey[]> {
    const { followers, leaseHolders, replicas } = this.#deps;
    const addresses = new Set(Array.from(replicas.values(), ({ address }) => address));
    const surveys = await Promise.all([
      query.isForLeases
        ? leaseHolders.survey(query, this.#address)
        : followers.probe(query, this.#address),
      ...Array.from(addresses, async (address) =>
        hopsLeft === 0
          ? skip(address, 'its chain of replicas is too long')
          : this.#passOn(address, query, hopsLeft - 1),
      ),
    ]);
    return [...surveys, { programs: [], unchecked: [], replicas: [...addresses] }];
  }

  async #passOn(address: string, query: ConfigQuery, hopsLeft: number): Promise<ConfigSurvey> {
    const { clock, node, nodeInfo } = this.#deps;
    const { surveyNode } = nodeInfo;
    if (surveyNode === undefined) return skip(address, 'this node cannot connect to others');
    try {
      const response = surveyNode(address, query, hopsLeft, query.waitMs + (hopsLeft + 1) * hopMs);
      if (!query.isForLeases && !isBriefQuery(query)) return await response;
      const patienceMs = query.isForLeases
        ? (hopsLeft + 1) * leaseHopMs * node.timeoutScale
        : limits.configBriefSurveyMs - (limits.configSurveyHopsMax - hopsLeft) * briefHopMs;
      return await new Promise((resolve, reject) => {
        const timer = clock.after(patienceMs, () => resolve(skip(address, noResponse)));
        response.finally(() => timer.cancel()).then(resolve, reject);
      });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return skip(address, describeFailure(error));
    }
  }

  /** A program that has just moved may be on two nodes. Its response counts, not the silence of its old connection. */
  #merge(surveys: readonly ConfigSurvey[]): ConfigSurvey {
    const all = surveys.flatMap(({ programs }) => programs);
    all.sort((a, b) => verdictOrder[a.verdict] - verdictOrder[b.verdict]);
    const toKey = ({ address, id, path }: ConfigProgram): string => `${id} ${address} ${path}`;
    const responded = new Set(all.filter(({ verdict }) => verdict !== 'silent').map(toKey));
    const reasonByNode = new Map(
      surveys.flatMap(({ unchecked }) => unchecked.map(({ node, reason }) => [node, reason])),
    );
    const programByKey = new Map<string, ConfigProgram>();
    let bytesLeft: number = limits.configSurveyBytesMax;
    for (const program of all) {
      const key = toKey(program);
      if (programByKey.has(key) || (program.verdict === 'silent' && responded.has(key))) continue;
      bytesLeft -= sizeOfConfigProgram(program);
      if (bytesLeft >= 0) programByKey.set(key, program);
      else reasonByNode.set(program.node, tooManyPrograms);
    }
    const unchecked = Array.from(reasonByNode, ([node, reason]) => ({ node, reason }));
    const replicas = [...new Set(surveys.flatMap((survey) => survey.replicas ?? []))];
    return { programs: [...programByKey.values()], unchecked, replicas };
  }
}

const skip = (node: string, reason: string): ConfigSurvey => ({
  programs: [],
  unchecked: [{ node, reason }],
});

const listFailed = ({ unchecked }: ConfigSurvey): string[] =>
  unchecked
    .filter(({ reason }) => [noResponse, memberIsAway, replicaIsAway].includes(reason))
    .map(({ node }) => node);

function describeFailure({ code, message }: ClusterError): string {
  return code === 'ERR_UNREACHABLE' || code === 'ERR_TIMEOUT' ? noResponse : message.slice(0, 200);
}

function checkQuery(
  client: ClientConnection,
  { files, isOffer }: ConfigQuery,
): ClusterError | null {
  const bytesMax = limits.valueBytesMax + limits.pathBytesMax;
  if (files.length > limits.transactionOperationsMax || sizeOfConfigFiles(files) > bytesMax) {
    return new ClusterError(
      'ERR_TOO_LARGE',
      `A check can have up to ${limits.transactionOperationsMax} files with ${limits.valueBytesMax} bytes in total`,
    );
  }
  if (client.hasUnconfirmedPermissions)
    return new ClusterError('ERR_NO_LEADER', 'This node cannot confirm the permissions yet');
  for (const { path } of files) {
    if (path.length > limits.pathBytesMax || parsePath(path) === null)
      return new ClusterError(
        'ERR_BAD_PATH',
        `"${truncateForMessage(path)}" is not a valid path: ${pathSyntaxHint}`,
      );
    const refusal = isOffer
      ? client.getWriteRefusal(path)
      : client.scope?.checkVisible('path', path);
    if (refusal) return refusal;
  }
  return null;
}

/** A program's message may quote any of its settings, so it is only for a client that may read them all. */
function redact(program: ConfigProgram, scope: Scope | null): ConfigProgram[] {
  if (scope === null) return [program];
  const path = program.path.includes('*')
    ? compileGlob(program.path)?.baseDirectory
    : (program.path as Path);
  if (path === undefined || !maySee(scope, path)) return [];
  const mayReadAll = program.isDocument ? scope.mayRead(path) : scope.mayReadAllIn(path);
  return [mayReadAll ? program : { ...program, problem: null, unread: undefined }];
}
