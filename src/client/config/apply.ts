// Implements `Namespace.applyConfig`.
import { ClusterError, limits, shareErrorClass } from '../../base/index.ts';
import { documentEndings, formatOfDocument } from '../../core/documents/index.ts';
import {
  type ConfigProgram,
  type ConfigQuery,
  type ConfigSurvey,
  findObjection,
  listProblems,
  listSurveyFindings,
} from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';
import {
  applyConfigRules,
  captureOptions,
  checkDuration,
  checkFunction,
  checkInteger,
  checkString,
  copyBody,
} from '../common/index.ts';
import type { FileStat, PathPrefix, SetOptions } from '../data/index.ts';
import type { Requests } from '../transport/index.ts';
import { DocumentParser, selectTurns } from './document.ts';
import { surveyPrograms } from './survey.ts';

/** The options of `Namespace.applyConfig`. `timeoutMs` applies to each of its requests. */
export type ApplyConfigOptions = CallOptions & {
  /** Requires that the document was last written at this revision. 0 requires that it does not exist. */
  readonly ifRevision?: number;
  /** How long the programs may take to respond; 5 s by default. */
  readonly waitMs?: number;
  /**
   * Gets the programs' responses before the write, and throws or returns `false` to prevent it. It replaces the default rule,
   * which is that every program must accept the document.
   */
  readonly check?: (survey: ConfigSurvey) => unknown;
  /** Writes although programs reject the document or do not respond, or the query fails. `check` still applies. A node that is down never prevents the write, and is listed in `unchecked`. */
  readonly force?: boolean;
};

/** The result of `Namespace.applyConfig`. If `programs` is empty, no schema has checked the document. */
export type AppliedConfig = Pick<ConfigSurvey, 'programs' | 'unchecked'> & {
  /** The revision of the write. */
  readonly revision: number;
};

/** A document that was not written, because a running program has rejected it or has not responded. */
export class RejectedConfigError extends Error {
  override readonly name = 'RejectedConfigError';
  /** The programs that have not accepted it. One that has not responded has no `issues`. */
  readonly programs: readonly (ConfigProgram & { readonly issues: readonly string[] })[];

  constructor(path: string, survey: ConfigSurvey) {
    const lines = [
      `${path} was not written: ${findObjection(survey) ?? 'the check has refused it'}`,
      ...listSurveyFindings(survey),
    ];
    super(lines.join('\n  '));
    this.programs = survey.programs
      .filter(({ verdict }) => verdict !== 'accepts')
      .map((one) => ({ ...one, issues: one.verdict === 'rejects' ? listProblems(one) : [] }));
  }
}
shareErrorClass(RejectedConfigError, 'RejectedConfigError');

type ApplyDeps = {
  readonly client: {
    stat(path: string, options: CallOptions): Promise<FileStat | null>;
    set(path: string, body: Uint8Array, options: SetOptions): Promise<number>;
  };
  readonly prefix: PathPrefix;
  readonly requests: Requests;
};

export async function applyConfig(
  { client, prefix, requests }: ApplyDeps,
  { path, text }: { readonly path: string; readonly text: string | Uint8Array },
  given: ApplyConfigOptions,
): Promise<AppliedConfig> {
  const options = captureOptions(given, applyConfigRules);
  const { check, force, ifRevision, waitMs = limits.configSurveyMs, ...bounds } = options;
  const action = `Cannot apply the configuration ${checkString(path, 'path')}`;
  const format = formatOfDocument(path);
  if (format === null)
    throw new TypeError(`${action}: the name of a document ends in ${documentEndings}`);
  // The revision of a missing file is `undefined`, which must not make the write unconditional.
  if (given && 'ifRevision' in given) checkInteger(ifRevision, 'ifRevision');
  if (check !== undefined) checkFunction(check, 'check option');
  checkDuration(waitMs, 'waitMs');
  const body = copyBody(text);
  const fullPath = prefix.prepend(path);

  const file = await client.stat(path, bounds);
  const stored = file?.kind === 'file' ? file : null;
  const revision = stored?.revision ?? 0;
  if (ifRevision !== undefined && ifRevision !== revision) {
    const state = stored === null ? 'does not exist' : `was last written at revision ${revision}`;
    throw new ClusterError(
      'ERR_REV_MISMATCH',
      `${action}: it ${state}, but ifRevision is ${ifRevision}`,
      { effect: 'none' },
    );
  }
  const nextTurn = (): Promise<void> => new Promise((resolve) => requests.deps.clock.soon(resolve));
  await new DocumentParser().parse({ path, body, format }, selectTurns(body, nextTurn));

  // A brief offer would skip a slow node, and with it the objections of its programs.
  const offerMs = Math.max(Math.ceil(waitMs), limits.configBriefWaitMs + 1);
  const query: ConfigQuery = {
    files: [{ path: fullPath, body }],
    isOffer: true,
    revision,
    waitMs: offerMs,
  };
  const survey = await surveyPrograms(requests, query, bounds).catch((error: unknown) => {
    if (!force || !(error instanceof ClusterError) || error.code === 'ERR_ACCESS_DENIED')
      throw error;
    return { programs: [], unchecked: [{ node: 'of this client', reason: error.message }] };
  });
  const isRefused = check
    ? (await check(survey)) === false
    : !force && findObjection(survey) !== null;
  if (isRefused) throw new RejectedConfigError(path, survey);

  const written = await client.set(path, body, {
    ...bounds,
    ...(ifRevision !== undefined && { ifRevision }),
    ...(stored?.lease ? { lease: stored.lease } : {}),
  });
  return { revision: written, programs: survey.programs, unchecked: survey.unchecked };
}
