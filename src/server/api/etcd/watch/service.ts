import { methods } from '../../../../protocol/etcd/index.ts';
import { type Service, stream } from '../handler.ts';
import { WatchStream } from './stream.ts';

/** The Watch service. */
export const watchService: Service = (context) => [
  stream(methods.watch, (call) => new WatchStream(context, call)),
];
