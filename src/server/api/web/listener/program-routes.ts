// The routes with which the web view asks the programs that follow a file, on every node.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { ClusterError, decodeUtf8, isRecord, limits, parseRecord } from '../../../../base/index.ts';
import { rootPath } from '../../../../core/paths/index.ts';
import { sendText } from '../../../../io/system/index.ts';
import {
  type ConfigQuery,
  describeHolders,
  toHolderQuery,
} from '../../../../protocol/native/index.ts';
import { getRequestMemory, Problem, parseTarget, readBody, sendProblem } from '../../http/index.ts';
import type { ClientConnection, ClientPermissions, Server } from '../../rpc/index.ts';
import { toProgramReport } from '../index.ts';
import { isConsoleRequest } from './console-api.ts';
import { readPath, readRevision } from './json-route.ts';

/**
 * `GET ?path&revision` returns what the programs have made of the stored file, as of that revision.
 * `GET ?leased&leased` returns the holder of the lease of each of those paths.
 */
export const programsPath = '/$programs';
/**
 * `POST ?path` has them validate the request's body as the file's next value. Without a path, the body is
 * `{"files": [{"path", "bodyBase64"}]}`, where `null` is a deletion. It writes nothing.
 */
export const offerPath = '/$offer';

const waitMs = limits.configSurveyMs;

async function readQuery(client: ClientConnection, response: ServerResponse): Promise<ConfigQuery> {
  const { req: request } = response;
  const target = parseTarget(request);
  const parameters = new URLSearchParams(target.query);
  if (target.path === programsPath) {
    if (parameters.has('leased')) return toHolderQuery(parameters.getAll('leased'));
    const [path, revision] = [readPath(parameters), readRevision(parameters, 'revision')];
    return { files: [{ path, body: null }], isOffer: false, revision, waitMs };
  }
  const path = parameters.has('path') ? readPath(parameters) : null;
  const refusal = path === null ? null : client.getWriteRefusal(path);
  if (refusal !== null) throw refusal;
  const body = await readBody(request, response, (path === null ? 2 : 1) * limits.valueBytesMax);
  const files = path === null ? parseFiles(body) : [{ path, body }];
  // A directory's programs combine the offer with its other files, as of this revision.
  return { files, isOffer: true, revision: client.node.view().revision, waitMs };
}

function parseFiles(json: Uint8Array): ConfigQuery['files'] {
  const invalid = new Problem(
    'ERR_BAD_ARGUMENT',
    `Expected {"files": [{"path", "bodyBase64"}]} with up to ${limits.transactionOperationsMax} files`,
  );
  const files = parseRecord(decodeUtf8(json))?.['files'];
  if (!Array.isArray(files) || files.length > limits.transactionOperationsMax) throw invalid;
  return files.map((file: unknown) => {
    const { bodyBase64, path } = isRecord(file) ? file : {};
    if (typeof path !== 'string' || (bodyBase64 !== null && typeof bodyBase64 !== 'string'))
      throw invalid;
    return { path, body: bodyBase64 === null ? null : Buffer.from(bodyBase64, 'base64') };
  });
}

async function respond(
  server: Server,
  response: ServerResponse,
  permissions: ClientPermissions,
): Promise<void> {
  const { req: request } = response;
  if (!isConsoleRequest(request))
    throw new Problem(
      'ERR_ACCESS_DENIED',
      `Only the web view's own pages may use this path; other clients can run "doozer config"`,
    );
  const obstacle = server.node.checkLocalRead(rootPath);
  if (obstacle !== null) throw obstacle;
  const memory = getRequestMemory(request);
  const { remoteAddress = '' } = request.socket;
  const program = request.headers['user-agent'];
  const client = server.createClient(permissions, () => {}, remoteAddress, program, memory.shares);
  response.once('close', () => client.close());
  const query = await readQuery(client, response);
  const survey = await server.configSurveyor.survey(client, query);
  if (client.isClosed) return;
  const report = query.isForLeases
    ? Object.fromEntries(describeHolders(survey))
    : toProgramReport(survey, query.files[0]?.path ?? '');
  const text = `${JSON.stringify(report)}\n`;
  await memory.reserveOutput(text.length);
  sendText(response, 200, text, 'application/json');
}

export function serveProgramRoute(
  server: Server,
  request: IncomingMessage,
  response: ServerResponse,
  permissions: ClientPermissions,
): void {
  respond(server, response, permissions).catch((error: unknown) => {
    if (error instanceof Problem) return sendProblem(request, response, error);
    if (error instanceof ClusterError)
      return sendProblem(request, response, new Problem(error.code, error.message));
    server.errors.report('web', error, 'programs');
    if (response.headersSent) response.destroy();
    else sendText(response, 500, "Internal error: see the node's log.\n");
  });
}
