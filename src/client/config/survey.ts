import type { ConfigQuery, ConfigSurvey } from '../../protocol/native/index.ts';
import type { CallOptions } from '../common/index.ts';
import { copyBody } from '../common/index.ts';
import type { Requests } from '../transport/index.ts';

/** Implements `Admin.surveyConfig`. */
export async function surveyPrograms(
  requests: Requests,
  query: ConfigQuery & { readonly hopsLeft?: number },
  options: CallOptions,
): Promise<ConfigSurvey> {
  const { hopsLeft = null, isForLeases, isOffer, revision, waitMs } = query;
  const files = query.files.map(({ body, path }) => ({ path, body: body && copyBody(body) }));
  const request = {
    kind: 'surveyConfig',
    files,
    isOffer,
    revision,
    waitMs,
    hopsLeft,
    isForLeases,
  } as const;
  const { programs, replicas, unchecked } = await requests.send(
    'Cannot query the programs',
    request,
    options,
    { defaultTimeoutMs: waitMs + 2 * requests.defaultTimeoutMs },
  );
  return hopsLeft === null ? { programs, unchecked } : { programs, unchecked, replicas };
}
