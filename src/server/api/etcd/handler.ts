import type { Init, Method, MethodName } from '../../../protocol/etcd/index.ts';
import type { Call } from './call.ts';
import type { ServiceContext } from './context.ts';

/** Receives the requests of one call. */
export type Receiver<Request> = {
  readonly message: (request: Request) => void;
  readonly halfClose: () => void;
};

type HandlerOptions = {
  /**
   * The call may last indefinitely. It does not delay a shutdown, and it ends when its deadline
   * passes, its permissions are revoked, or the node can no longer serve it.
   */
  readonly isLong?: boolean;
  /** The call needs no credentials, and its token is ignored. */
  readonly isPublic?: boolean;
};

/** The implementation of one method. */
export type Handler = Required<HandlerOptions> & { readonly method: Method } & (
    | { readonly kind: 'unary'; readonly handle: (call: Call<unknown>, request: unknown) => void }
    | { readonly kind: 'stream'; readonly open: (call: Call<unknown>) => Receiver<unknown> }
  );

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
