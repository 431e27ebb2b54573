import type { Init, Method, MethodName } from '../../../protocol/etcd/index.ts';
import type { EtcdCall, HandlerOptions, MethodHandler, RequestReceiver } from './call.ts';
import type { ServiceContext } from './context.ts';

/** Creates the handlers of one service, once per server. */
export type ServiceFactory = (context: ServiceContext) => readonly MethodHandler[];

/** Implements a method that takes one request. It may send any number of responses. */
export const unary = <Request, Response>(
  method: Method<MethodName, Request, Response>,
  handle: (call: EtcdCall<Init<Response>>, request: Request) => void,
  options: HandlerOptions = {},
): MethodHandler =>
  ({
    kind: 'unary',
    method,
    handle,
    isLongLived: false,
    isPublic: false,
    isAlwaysAvailable: false,
    ...options,
  }) as MethodHandler;

/** Implements a method that takes a stream of requests. */
export const stream = <Request, Response>(
  method: Method<MethodName, Request, Response>,
  open: (call: EtcdCall<Init<Response>>) => RequestReceiver<Request>,
): MethodHandler =>
  ({
    kind: 'stream',
    method,
    open,
    isLongLived: true,
    isPublic: false,
    isAlwaysAvailable: false,
  }) as MethodHandler;
