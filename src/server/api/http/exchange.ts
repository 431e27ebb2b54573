import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HttpConnection } from './connection.ts';
import type { HttpSession } from './session.ts';
import type { QueryParameters } from './target.ts';

/** An authorised request with its response and context. */
export type Exchange = {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly connection: HttpConnection;
  readonly session: HttpSession;
  readonly parameters: QueryParameters;
};
