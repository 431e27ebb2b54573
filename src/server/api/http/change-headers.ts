// The headers with which a write names its change, and states its purpose.
import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  type ChangePurpose,
  changeIdHint,
  findPurposeProblem,
  isChangeId,
  truncateForMessage,
  unstatedPurpose,
} from '../../../base/index.ts';
import { Problem } from './problem.ts';
import type { ChangeFields, HttpSession } from './session.ts';

const purposeFields = ['action', 'undoes', 'message'];

/** `Doozer-Change: new` requests an id, and so does a purpose without one. The response has the id. */
export function readChangeHeaders(
  { headers }: IncomingMessage,
  response: ServerResponse,
  { client }: HttpSession,
  isWebView = false,
): ChangeFields | null {
  const { 'doozer-change': given, 'doozer-purpose': stated } = headers;
  if (given === undefined && stated === undefined) return null;
  const text = String(given ?? 'new').toLowerCase();
  if (text !== 'new' && !isChangeId(text))
    throw new Problem('ERR_BAD_ARGUMENT', `Doozer-Change must be "new" or ${changeIdHint}`);
  const purpose = parsePurpose(String(stated ?? ''), isWebView ? 'web' : 'program');
  const changeId = text === 'new' ? client.createChangeId() : text;
  response.setHeader('doozer-change', changeId);
  return { changeId, purpose };
}

function parsePurpose(header: string, client: ChangePurpose['client']): ChangePurpose {
  const invalid = (reason: string) => new Problem('ERR_BAD_ARGUMENT', `Doozer-Purpose: ${reason}`);
  // Node decodes a header as Latin-1, whereas curl sends the UTF-8 that the user typed.
  const fields = new URLSearchParams(Buffer.from(header, 'latin1').toString());
  const unknown = [...fields.keys()].find((name) => !purposeFields.includes(name));
  if (unknown !== undefined)
    throw invalid(
      `unknown field ${JSON.stringify(truncateForMessage(unknown))}; write it like a query, as in message=raise+the+limit`,
    );
  const [action = '', undoes = '', message = ''] = purposeFields.map(
    (name) => fields.get(name) ?? '',
  );
  const purpose = { ...unstatedPurpose, client, action, undoes, message };
  const problem = findPurposeProblem(purpose);
  if (problem !== null) throw invalid(problem);
  return purpose;
}
