// The requests of one connection that report on a configuration, or survey its programs.
import { ClusterError, limits } from '../../../../base/index.ts';
import { compileGlob, parsePath } from '../../../../core/paths/index.ts';
import type { NativeReply, NativeRequest } from '../../../../protocol/native/index.ts';
import type { Responder } from '../common/client-connection.ts';
import { type ConfigFollowers, Follower, type FollowerConnection } from '../config/followers.ts';
import type { ConfigSurveyor } from '../config/surveyor.ts';
import { estimates } from '../memory/estimates.ts';
import { estimateReply } from './sizes.ts';

type OfKind<Kind extends NativeRequest['kind']> = Extract<NativeRequest, { readonly kind: Kind }>;

export type ConfigRequestDeps = {
  readonly configFollowers: ConfigFollowers;
  readonly configSurveyor: ConfigSurveyor;
  readonly programName: string;
};

const idLengthMax = 32;

const estimateFollower = (path: string): number =>
  estimates.wait + path.length + 2 * limits.configProblemCharsMax;

export class ConfigRequests {
  readonly #session: Responder<NativeRequest>;
  readonly #deps: ConfigRequestDeps;
  readonly #connection: FollowerConnection;
  /** These do not count as waits, so that they never take the place of a watch. */
  readonly #followerByTag = new Map<number, Follower>();

  constructor(
    session: Responder<NativeRequest>,
    deps: ConfigRequestDeps,
    sendReply: (reply: NativeReply) => void,
  ) {
    const { client, responseGate } = session;
    this.#session = session;
    this.#deps = deps;
    this.#connection = { client, responseGate, sendReply, programName: deps.programName };
  }

  /** @throws ClusterError, which is the response. */
  follow({ id, path: text, state, tag }: OfKind<'followConfig'>): void {
    const { client } = this.#session;
    const isGlob = text.includes('*');
    const refusal = client.scope?.checkVisible(isGlob ? 'glob' : 'path', text);
    if (refusal) throw refusal;
    const parse = isGlob ? compileGlob : parsePath;
    const target = text.length > limits.pathBytesMax ? null : parse(text);
    if (target === null || id.length > idLengthMax || this.#followerByTag.has(tag))
      throw new ClusterError(
        'ERR_BAD_ARGUMENT',
        'Cannot follow a configuration: its path, id or tag is invalid',
      );
    if (
      this.#followerByTag.size >= limits.configFollowersPerConnectionMax ||
      !client.memory.streams.tryReserve(estimateFollower(text))
    )
      throw new ClusterError('ERR_OVERLOADED', 'Cannot follow a configuration: there are too many');
    const follower = new Follower(this.#connection, tag, id, target, state);
    this.#followerByTag.set(tag, follower);
    this.#deps.configFollowers.add(follower);
  }

  report({ documents, probeId, problem, state, tag, unread }: OfKind<'reportConfig'>): void {
    this.#followerByTag.get(tag)?.onReport(state, probeId, { documents, problem, unread });
  }

  cancel(tag: number): void {
    const follower = this.#followerByTag.get(tag);
    if (follower === undefined) return;
    this.#followerByTag.delete(tag);
    this.#session.client.memory.streams.release(estimateFollower(follower.path));
    this.#deps.configFollowers.remove(follower);
  }

  /** Ends all reports, and returns their tags. */
  cancelAll(): number[] {
    const tags = [...this.#followerByTag.keys()];
    for (const tag of tags) this.cancel(tag);
    return tags;
  }

  async survey(request: OfKind<'surveyConfig'>): Promise<void> {
    const { client, responseGate } = this.#session;
    const bytes = this.#session.estimateRequest(request);
    client.beginRequest(bytes);
    try {
      const survey = await this.#deps.configSurveyor.survey(client, request, request.hopsLeft);
      const reply = { kind: 'configSurvey', tag: request.tag, replicas: [], ...survey } as const;
      if (!client.isClosed)
        responseGate.sendWhenReady(estimateReply(reply), () => this.#connection.sendReply(reply));
    } catch (error) {
      if (!(error instanceof ClusterError)) this.#session.onException(request, error, 'none');
      else if (!client.isClosed) this.#session.onError(request, error);
    } finally {
      client.endRequest(bytes);
    }
  }
}
