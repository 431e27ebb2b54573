import type { ProgressReporter } from '../../base/index.ts';
import type { ConnectOptions } from '../../client/connect/index.ts';
import type { Client } from '../../client/index.ts';
import type { EtcdAccess, EtcdClient } from './etcd-client.ts';
import type { MirrorTarget } from './target.ts';

/** What the mirror needs from the program that runs it. */
export type MirrorHost = {
  readonly uri: string;
  readonly connect: () => Promise<Client>;
  readonly connectOptions: () => Promise<ConnectOptions>;
  /** Opens a connection to the mirror's own etcd API. */
  readonly connectToMirror: (target: MirrorTarget, source: EtcdAccess) => Promise<EtcdClient>;
  /** True if the mirror may admit clients that etcd refuses. */
  readonly allowsOpenMirror: boolean;
  readonly notify: (message: string) => void;
  readonly withProgress: <T>(work: (show: ProgressReporter) => Promise<T>) => Promise<T>;
  /** Shows a plan and asks about it. @throws MirrorError without a yes. */
  readonly confirm: (plan: readonly string[], question: string) => Promise<void>;
};
