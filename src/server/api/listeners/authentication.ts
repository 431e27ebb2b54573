import type { Clock } from '../../../io/interfaces/index.ts';
import { type HttpRequestHead, sendText, type TextResponse } from '../../../io/system/index.ts';
import type { ClientPermissions, Server } from '../rpc/index.ts';
import type { ListenerTls } from './tls.ts';

export type AuthenticationDeps = { readonly server: Server; readonly clock: Clock };

/**
 * Authenticates a request and calls `onAuthenticated` on success, or immediately if the cluster has
 * no secret. The response to a wrong secret is delayed. The secret is the Basic password (RFC 7617,
 * see `extractSecret`) or a Bearer token (RFC 6750). With the scheme `Bearer`, the browser does not prompt,
 * and its cached password is ignored, so that signing out of the console is effective.
 */
export function authenticateRequest(
  { server, clock }: AuthenticationDeps,
  request: HttpRequestHead,
  response: TextResponse,
  onAuthenticated: (permissions: ClientPermissions) => void,
  scheme: 'Basic' | 'Bearer' = 'Basic',
): void {
  if (!server.requiresSecret) return onAuthenticated(server.anonymousPermissions);
  const { headers, socket } = request;
  const isIgnored = scheme === 'Bearer' && /^Basic /i.test(headers.authorization ?? '');
  const secret = isIgnored ? '' : extractSecret(server, request);
  const sendChallenge = scheme === 'Bearer' ? sendBearerChallenge : sendBasicChallenge;
  if (secret === '') return sendChallenge(response);
  const result = server.authenticate(secret, socket.remoteAddress ?? '', headers['user-agent']);
  if (result.kind === 'accepted') {
    onAuthenticated(result.permissions);
  } else if (result.kind === 'pending') {
    const retry = () =>
      authenticateRequest({ server, clock }, request, response, onAuthenticated, scheme);
    response.once('close', result.wait(retry));
  } else if (result.kind === 'throttled') {
    sendText(
      response,
      429,
      'Too many failed authentication attempts from this address: try again later.\n',
    );
  } else if (result.kind === 'unverifiable') {
    sendText(response, 503, `${result.error.message}\n`);
  } else {
    const timer = clock.after(result.delayMs, () => sendChallenge(response));
    response.once('close', () => timer.cancel());
  }
}

/**
 * As in etcd, enabling its authentication does not close the metrics. Secrets do. A client that lacks
 * a required certificate gets them without the names of directories.
 */
export function authenticateMetricsRequest(
  deps: AuthenticationDeps & { readonly tls?: ListenerTls | null },
  request: HttpRequestHead,
  response: TextResponse,
  onAuthenticated: (permissions: ClientPermissions) => void,
): void {
  const { server, tls } = deps;
  if (server.credentialVerifier.hasClientSecrets)
    authenticateRequest(deps, request, response, onAuthenticated);
  else if (tls?.clientsCertified === true && !tls.certificates.admitsClient(request.socket))
    onAuthenticated(server.credentialVerifier.deniedPermissions);
  else onAuthenticated(server.anonymousPermissions);
}

/**
 * Returns the secret from the `Authorization` header, or an empty string. The user name is ignored,
 * unless it is that of an etcd user.
 */
export function extractSecret(server: Server, { headers }: HttpRequestHead): string {
  const { authorization = '' } = headers;
  const bearer = /^Bearer +(.+)$/i.exec(authorization)?.[1];
  // Node decodes headers as Latin-1, but a secret may contain any character, including spaces.
  if (bearer !== undefined) return Buffer.from(bearer, 'latin1').toString('utf8');
  const basic = /^Basic +([A-Za-z0-9+/=]+) *$/i.exec(authorization);
  const pair = Buffer.from(basic?.[1] ?? '', 'base64').toString('utf8');
  const at = pair.indexOf(':');
  if (at === -1) return '';
  return server.credentialVerifier.users.has(pair.slice(0, at)) ? pair : pair.slice(at + 1);
}

function sendBearerChallenge(response: TextResponse): void {
  response.setHeader('www-authenticate', 'Bearer realm="doozer"');
  sendText(response, 401, 'The secret is missing or no longer valid: sign in again.\n');
}

function sendBasicChallenge(response: TextResponse): void {
  response.setHeader('www-authenticate', 'Basic realm="doozer", charset="UTF-8"');
  sendText(
    response,
    401,
    "Authentication required: use the cluster's secret as the password, with any user name.\n",
  );
}
