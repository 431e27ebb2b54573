// Requests from the page to its node, with the secret that the user signed in with.

/** Longer than the node's own request timeout, so that its explanation normally arrives first. */
const timeoutMs = 30_000;
const secretKey = 'doozer-secret';

/**
 * A failed request. `rejected` and `conflict` mean that nothing was changed, `unknown` that a
 * write may have been applied, and `partial` that earlier writes of the same action were.
 * `problem` is the API's JSON error, if there was one.
 */
export class RequestError extends Error {
  /**
   * @param {'rejected' | 'conflict' | 'unknown' | 'partial'} outcome
   * @param {string} message
   * @param {number} [status]
   * @param {Record<string, unknown>} [problem]
   */
  constructor(outcome, message, status = 0, problem = {}) {
    super(message);
    this.outcome = outcome;
    this.status = status;
    this.problem = problem;
  }
}

/**
 * Reads from the tab's own storage, which survives a reload and ends with the tab.
 * @param {string} key
 */
export function loadFromTab(key) {
  try {
    return sessionStorage.getItem(key);
  } catch {
    return null;
  }
}

/** @param {string} key @param {string | null} value */
export function storeInTab(key, value) {
  try {
    if (value === null) sessionStorage.removeItem(key);
    else sessionStorage.setItem(key, value);
  } catch {
    // Storage is disabled or full, so the value lasts until the page is reloaded.
  }
}

let secret = loadFromTab(secretKey);

export const getSecret = () => secret;

/** @param {string | null} text */
export function setSecret(text) {
  secret = text;
  storeInTab(secretKey, text);
}

/** Encodes each byte as one character. @param {Uint8Array} bytes */
export function toBinaryString(bytes) {
  let text = '';
  for (let at = 0; at < bytes.length; at += 8192)
    text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return text;
}

/**
 * Sends a request to the node and returns the response, whatever its status.
 * @param {string} url
 * @param {RequestInit} [init]
 * @param {string | null} [credential]
 */
export function send(url, init = {}, credential = secret) {
  const headers = new Headers(init.headers);
  headers.set('doozer-console', '1');
  if (credential !== null)
    headers.set('authorization', `Bearer ${toBinaryString(new TextEncoder().encode(credential))}`);
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal = init.signal ? AbortSignal.any([init.signal, timeout]) : timeout;
  return fetch(url, { ...init, headers, signal, cache: 'no-store', redirect: 'error' });
}

/** @param {Response} response @param {boolean} isWrite */
async function toError(response, isWrite) {
  const { headers, status } = response;
  const type = headers.get('content-type') ?? '';
  if (type === 'application/problem+json') {
    const problem = await response.json();
    const outcome =
      problem.effect === 'unknown' ? 'unknown' : status === 412 ? 'conflict' : 'rejected';
    return new RequestError(isWrite ? outcome : 'rejected', problem.detail, status, problem);
  }
  const text = type.startsWith('text/plain') ? (await response.text()).trim().slice(0, 500) : '';
  // A proxy may have forwarded the write before it failed.
  const outcome = isWrite && status >= 500 ? 'unknown' : 'rejected';
  return new RequestError(outcome, text || `The response had status ${status}`, status);
}

/**
 * The writes of one action, which an undo treats as one change. The node assigns the id.
 * @typedef {{ id: string }} Change
 * @returns {Change}
 */
export const beginChange = () => ({ id: 'new' });

/** @param {string} url @param {RequestInit} init @param {Change | null} change `null` for a read. */
async function requestJson(url, init, change) {
  const isWrite = change !== null;
  try {
    const headers = { ...init.headers, ...(change && { 'doozer-change': change.id }) };
    const response = await send(url, { ...init, headers });
    if (change !== null) change.id = response.headers.get('doozer-change') ?? change.id;
    if (!response.ok) throw await toError(response, isWrite);
    return await response.json();
  } catch (error) {
    if (error instanceof RequestError) throw error;
    throw new RequestError(isWrite ? 'unknown' : 'rejected', 'The node did not respond');
  }
}

/**
 * Reads JSON from a route of the web port.
 * @param {string} url
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export const getJson = (url, signal) => requestJson(url, signal ? { signal } : {}, null);

/**
 * Calls the HTTP API and returns its JSON response. It is available only if editing is enabled.
 * @param {string} method
 * @param {string} route For example `/v1/transaction`.
 * @param {{ body?: string, headers?: Record<string, string>, change?: Change | undefined }} [options]
 * @returns {Promise<any>}
 */
export const callApi = (method, route, { change = beginChange(), ...options } = {}) =>
  requestJson(`/$api${route}`, { ...options, method }, method === 'GET' ? null : change);

/**
 * @param {{ compares?: object[], ifTrue: object[] }} transaction
 * @param {Change} [change]
 * @returns {Promise<{ succeeded: boolean, revision: number }>}
 */
export const transact = (transaction, change) =>
  callApi('POST', '/v1/transaction', { body: JSON.stringify(transaction), change });

/**
 * Applies one operation if the file is still at `revision`, and returns the new revision.
 * @param {{ operation: string, path: string } & Record<string, unknown>} operation
 * @param {number} revision 0 if the file must not exist.
 * @returns {Promise<number>}
 */
async function applyGuarded(operation, revision) {
  const { path } = operation;
  const compares = [{ compare: 'changed', path, revision }];
  const result = await transact({ compares, ifTrue: [operation] });
  if (result.succeeded) return result.revision;
  throw new RequestError('conflict', `${path} was changed in the meantime`);
}

/**
 * Writes a file. Pass the file's lease to keep it attached, because a write without one detaches it.
 * @param {string} path
 * @param {Uint8Array | string} body
 * @param {{ revision: number, lease?: number }} expected
 */
export function writeFile(path, body, { revision, lease = 0 }) {
  const bytes = typeof body === 'string' ? new TextEncoder().encode(body) : body;
  const bodyBase64 = btoa(toBinaryString(bytes));
  return applyGuarded({ operation: 'set', path, bodyBase64, lease }, revision);
}

/** @param {string} path @param {{ revision: number }} expected */
export const deleteFile = (path, { revision }) =>
  applyGuarded({ operation: 'del', path }, revision);

/**
 * Describes a failed write, and whether it may have been applied.
 * @param {unknown} error
 */
export function describeFailure(error) {
  const reason = (error instanceof Error ? error.message : String(error)).replace(/\.$/, '');
  if (error instanceof RequestError && error.outcome === 'partial')
    return `${reason}. Try again to continue.`;
  return error instanceof RequestError && error.outcome !== 'unknown'
    ? `${reason}. Nothing was changed.`
    : `${reason}. The outcome is unknown: the change may or may not have been applied.`;
}
