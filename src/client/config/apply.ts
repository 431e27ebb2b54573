// Implements `Namespace.applyConfig`.
import { ClusterError, limits, sameBytes } from '../../base/index.ts';
import { documentEndings, formatOfDocument, listDifferences } from '../../core/documents/index.ts';
import { controlDirectory } from '../../core/paths/index.ts';
import type { ConfigQuery, ConfigSurvey } from '../../protocol/native/index.ts';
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
import type { FileContent, PathPrefix, SetOptions } from '../data/index.ts';
import type { Requests } from '../transport/index.ts';
import { DocumentParser, selectTurns } from './document.ts';
import { listMistakes, listObjections, type Objection } from './doubts.ts';
import { type Surveyor, toStatusQuery } from './programs.ts';
import { RejectedConfigError } from './rejection.ts';
import { surveyPrograms } from './survey.ts';

/** The options of `Namespace.applyConfig`. `timeoutMs` applies to each of its requests. */
export type ApplyConfigOptions = CallOptions & {
  /** Requires that the document was last written at this revision. 0 requires that it does not exist. */
  readonly ifRevision?: number;
  /** How long the programs may take to respond; 5 s by default. */
  readonly waitMs?: number;
  /**
   * Gets the programs' responses before the write, and throws or returns `false` to prevent it. It replaces the default rules,
   * which are that every program accepts the document, and that no name seems misspelt.
   */
  readonly check?: (survey: ConfigSurvey) => unknown;
  /** Writes although a program does not respond. A rejection still prevents the write. */
  readonly ignoreSilent?: boolean;
  /** Writes although a new setting resembles a declared one, or the path resembles one that a program follows. */
  readonly new?: boolean;
  /** The refusals to lift, as with `--allow`. `ignoreSilent` stands for `silent`, and `new` for `new-name`. */
  readonly allow?: readonly ('rejected' | 'silent' | 'new-name')[];
  /** Lifts all three refusals, and also writes if the query fails. `check` still applies. A node that is down never prevents the write, and is listed in `unchecked`. */
  readonly force?: boolean;
};

/** The result of `Namespace.applyConfig`. If `programs` is empty, no schema has checked the document. */
export type AppliedConfig = Pick<ConfigSurvey, 'programs' | 'unchecked'> & {
  /** The revision of the document's last write. */
  readonly revision: number;
  /** False if the same text was stored already. */
  readonly isWritten: boolean;
};

type ApplyDeps = {
  readonly client: {
    get(path: string, options: CallOptions): Promise<FileContent | null>;
    set(path: string, body: Uint8Array, options: SetOptions): Promise<number>;
  };
  readonly prefix: PathPrefix;
  readonly requests: Requests;
};

const doubts = ['rejected', 'silent', 'new-name'];

/** Returns the refusals that the options lift, and the other options. */
function separateAllowed({
  allow = [],
  force,
  ignoreSilent,
  new: isNew,
  ...others
}: ApplyConfigOptions) {
  if (!Array.isArray(allow) || !allow.every((name) => doubts.includes(name)))
    throw new TypeError(`The option "allow" must be a list of "${doubts.join('", "')}"`);
  const allowed = new Set<string>(force ? doubts : allow);
  if (ignoreSilent) allowed.add('silent');
  if (isNew) allowed.add('new-name');
  return { ...others, allowed };
}

export async function applyConfig(
  { client, prefix, requests }: ApplyDeps,
  { path, text }: { readonly path: string; readonly text: string | Uint8Array },
  given: ApplyConfigOptions,
): Promise<AppliedConfig> {
  const options = separateAllowed(captureOptions(given, applyConfigRules));
  const { allowed, check, ifRevision, waitMs = limits.configSurveyMs, ...bounds } = options;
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

  if (fullPath.startsWith(`${controlDirectory}/`))
    throw new ClusterError('ERR_BAD_PATH', `${action}: the cluster manages ${controlDirectory}`);

  const stored = await client.get(path, bounds);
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
  const parse = (bytes: Uint8Array): Promise<object> =>
    new DocumentParser().parse({ path, body: bytes, format }, selectTurns(bytes, nextTurn));
  const document = await parse(body);

  // A brief offer would skip a slow node, and with it the objections of its programs.
  const offerMs = Math.max(Math.ceil(waitMs), limits.configBriefWaitMs + 1);
  const isWritten = stored === null || !sameBytes(stored.body, body);
  const query: ConfigQuery = isWritten
    ? { files: [{ path: fullPath, body }], isOffer: true, revision, waitMs: offerMs }
    : toStatusQuery([fullPath], revision, offerMs);
  const survey = await surveyPrograms(requests, query, bounds).catch((error: unknown) => {
    const isMoot = allowed.has('rejected') && allowed.has('silent');
    if (!isMoot || !(error instanceof ClusterError) || error.code === 'ERR_ACCESS_DENIED')
      throw error;
    return { programs: [], unchecked: [{ node: 'of this client', reason: error.message }] };
  });

  const findMistake = async (): Promise<Objection | undefined> => {
    // Only a program's suggestion needs the differences, which are slow to find in a large document.
    const isSuspect = survey.programs.some(({ unread }) => unread?.some((one) => one.similar));
    const previous = isSuspect && stored ? await parse(stored.body).catch(() => null) : null;
    const differences = isSuspect ? listDifferences(fullPath, previous, document) : [];
    const surveyor: Surveyor = {
      admin: { surveyConfig: (one, own) => surveyPrograms(requests, one, { ...own, ...bounds }) },
      stat: async () => stored,
    };
    const change = { path: fullPath, differences, isPathCertain: false };
    return (await listMistakes(surveyor, change, survey))[0];
  };
  if (check === undefined) {
    let objection = listObjections(survey).find(({ doubt }) => !allowed.has(doubt));
    if (isWritten && !allowed.has('new-name')) objection ??= await findMistake();
    if (objection !== undefined) throw new RejectedConfigError(path, survey, objection);
  } else if ((await check(survey)) === false) throw new RejectedConfigError(path, survey);

  const { programs, unchecked } = survey;
  if (!isWritten) return { revision, isWritten, programs, unchecked };
  const written = await client.set(path, body, {
    ...bounds,
    ...(ifRevision !== undefined && { ifRevision }),
    ...(stored?.lease ? { lease: stored.lease } : {}),
  });
  return { revision: written, isWritten, programs, unchecked };
}
