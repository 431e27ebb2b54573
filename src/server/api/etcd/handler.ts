import type { Init, Method, MethodName } from '../../../protocol/etcd/index.ts';
import type { Call, Handler, HandlerOptions, Receiver } from './call.ts';
import type { ServiceContext } from './context.ts';

/** Creates the handlers of one service, once per server. */
export type Service = (context: ServiceContext) => readonly Handler[];

/** Implements a method that takes one request. It may send any number of responses. */
export const unary = <Request, Response>(
  method: Method<MethodName, Request, Response>,
  handle: (call: Call<Init<Response>>, request: Request) => void,
  options: HandlerOptions = {},
): Handler =>
  ({ kind: 'unary', method, handle, isLong: false, isPublic: false, ...options }) as Handler;

/** Implements a method that takes a stream of requests. */
export const stream = <Request, Response>(
  method: Method<MethodName, Request, Response>,
  open: (call: Call<Init<Response>>) => Receiver<Request>,
): Handler => ({ kind: 'stream', method, open, isLong: true, isPublic: false }) as Handler;
