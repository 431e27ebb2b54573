// Requests from the page to its node, with the secret that the user signed in with.
import { errorMessage, toBinaryString, undoActions } from '../base/index.ts';

/** Longer than the node's own request timeout, so that its explanation normally arrives first. */
const timeoutMs = 30_000;
const secretKey = 'doozer-secret';

/**
 * `rejected` and `conflict` mean that nothing was changed, `unknown` that a write may have been
 * applied, and `partial` that earlier writes of the same action were.
 */
type Outcome = 'rejected' | 'conflict' | 'unknown' | 'partial';

export class RequestError extends Error {
  readonly outcome: Outcome;
  /** 0 if there was no response. */
  readonly status: number;

  constructor(outcome: Outcome, message: string, status = 0) {
    super(message);
    this.outcome = outcome;
    this.status = status;
  }
}

/** Reads from the tab's own storage, which survives a reload and ends with the tab. */
export function loadFromTab(key: string): string | null {
  try {
    return sessionStorage.getItem(key);
  } catch {
    return null;
  }
}

/** Returns false if the storage is disabled or full, so that the value lasts only until a reload. */
export function storeInTab(key: string, value: string | null): boolean {
  try {
    if (value === null) sessionStorage.removeItem(key);
    else sessionStorage.setItem(key, value);
    return true;
  } catch {
    return false;
  }
}

let secret = loadFromTab(secretKey);

export const getSecret = (): string | null => secret;

export function setSecret(text: string | null): void {
  secret = text;
  storeInTab(secretKey, text);
}

/** Sends a request to the node and returns the response, whatever its status. */
export function send(
  url: string,
  init: RequestInit = {},
  credential: string | null = secret,
): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set('doozer-console', '1');
  if (credential !== null)
    headers.set('authorization', `Bearer ${toBinaryString(new TextEncoder().encode(credential))}`);
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal = init.signal ? AbortSignal.any([init.signal, timeout]) : timeout;
  return fetch(url, { ...init, headers, signal, cache: 'no-store', redirect: 'error' });
}

/** The user has made no transaction, so the position of an operation in it means nothing to them. */
export const withoutOperationNumber = (message: string): string =>
  message.replace(/(In o|O)peration \d+ of the transaction: /, '');

async function toError(response: Response, isWrite: boolean): Promise<RequestError> {
  const { headers, status } = response;
  const type = headers.get('content-type') ?? '';
  if (type === 'application/problem+json') {
    const problem = await response.json();
    const outcome =
      problem.effect === 'unknown' ? 'unknown' : status === 412 ? 'conflict' : 'rejected';
    return new RequestError(
      isWrite ? outcome : 'rejected',
      withoutOperationNumber(problem.detail),
      status,
    );
  }
  const text = type.startsWith('text/plain') ? (await response.text()).trim().slice(0, 500) : '';
  // A proxy may have forwarded the write before it failed.
  const outcome = isWrite && status >= 500 ? 'unknown' : 'rejected';
  return new RequestError(outcome, text || `The response had status ${status}`, status);
}

/** The writes of one action, which an undo treats as one change. The node assigns the id. */
export type Change = {
  id: string;
  /** The value of the header `Doozer-Purpose`. */
  readonly purpose: string;
};

export const beginChange = (action: string): Change => ({
  id: 'new',
  purpose: String(new URLSearchParams({ action })),
});

export const beginUndo = (id: string, undoes: string, isForced = false): Change => ({
  id,
  purpose: String(
    new URLSearchParams({ action: undoActions[isForced ? 'forced' : 'plain'], undoes }),
  ),
});

/** @param change `null` for a read. */
async function requestJson<T>(url: string, init: RequestInit, change: Change | null): Promise<T> {
  const isWrite = change !== null;
  try {
    const headers = {
      ...init.headers,
      ...(change && { 'doozer-change': change.id, 'doozer-purpose': change.purpose }),
    };
    const response = await send(url, { ...init, headers });
    if (change !== null) change.id = response.headers.get('doozer-change') ?? change.id;
    if (!response.ok) throw await toError(response, isWrite);
    return await response.json();
  } catch (error) {
    if (error instanceof RequestError) throw error;
    throw new RequestError(isWrite ? 'unknown' : 'rejected', 'The node did not respond');
  }
}

/** Reads JSON from a route of the web port. */
export const getJson = <T>(url: string, signal?: AbortSignal): Promise<T> =>
  requestJson(url, signal ? { signal } : {}, null);

type ApiOptions = { readonly body?: string; readonly change?: Change | undefined };

/** Writes through a route of the HTTP API, such as `/v1/transaction`. Editing must be enabled. */
export const callApi = <T>(
  method: 'POST' | 'DELETE',
  route: string,
  { change = beginChange(method === 'DELETE' ? 'delete' : 'edit'), ...options }: ApiOptions = {},
): Promise<T> => requestJson(`/$api${route}`, { ...options, method }, change);

export const transact = (
  transaction: { compares?: object[]; ifTrue: object[] },
  change?: Change,
): Promise<{ succeeded: boolean; revision: number }> =>
  callApi('POST', '/v1/transaction', { body: JSON.stringify(transaction), change });

/**
 * Applies one operation if the file is still at `revision`, and returns the new revision.
 * @param revision 0 if the file must not exist.
 */
async function applyGuarded(
  operation: { operation: string; path: string } & Record<string, unknown>,
  revision: number,
  change: Change | undefined,
): Promise<number> {
  const { path } = operation;
  const compares = [{ compare: 'changed', path, revision }];
  const result = await transact({ compares, ifTrue: [operation] }, change);
  if (result.succeeded) return result.revision;
  throw new RequestError('conflict', `${path} was changed in the meantime`);
}

/** Writes a file. Pass the file's lease to keep it attached, because a write without one detaches it. */
export function writeFile(
  path: string,
  body: Uint8Array | string,
  { revision, lease = 0 }: { revision: number; lease?: number },
  change?: Change,
): Promise<number> {
  const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body;
  const bodyBase64 = btoa(toBinaryString(bytes));
  return applyGuarded({ operation: 'set', path, bodyBase64, lease }, revision, change);
}

export const deleteFile = (
  path: string,
  { revision }: { revision: number },
  change = beginChange('delete'),
): Promise<number> => applyGuarded({ operation: 'del', path }, revision, change);

/** Describes a failed write, and whether it may have been applied. */
export function describeFailure(error: unknown): string {
  const reason = errorMessage(error).replace(/\.$/, '');
  if (error instanceof RequestError && error.outcome === 'partial')
    return `${reason}. Once that is resolved, press the button again to continue with the rest.`;
  return error instanceof RequestError && error.outcome !== 'unknown'
    ? `${reason}. Nothing was changed.`
    : `${reason}. The outcome is unknown: the change may or may not have been applied.`;
}

/** Returns the URL of a WebSocket at the page's own origin. */
export const toSocketUrl = (path: string, ticket: string): string =>
  `${location.protocol === 'https:' ? 'wss' : 'ws'}://${location.host}${path}?ticket=${ticket}`;
