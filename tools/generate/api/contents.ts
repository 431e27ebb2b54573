// The pages of the API reference, and their entries in the order in which a user needs them.

export type Page = {
  readonly file: string;
  readonly title: string;
  /** The guide, as a Markdown link. */
  readonly guide: string;
  /**
   * Exported values, and members of the classes in `receivers`. `Class.*` stands for the members
   * that no page names. Every one must be on some page.
   */
  readonly calls: string;
  /** Types that belong here. Any other is on the first page that refers to it. */
  readonly types?: string;
};

/** The classes whose members are spread over the pages, with the variable that the headings use. */
export const receivers: Readonly<Record<string, string>> = {
  Client: 'client',
  Namespace: 'client',
  Admin: 'client.admin',
};

const qualify = (owner: string, names: string): string => names.replaceAll(/\S+/g, `${owner}.$&`);
const client = (names: string): string => qualify('Client', names);
const paths = (names: string): string => qualify('Namespace', names);

export const pages: readonly Page[] = [
  {
    file: 'connecting.md',
    title: 'Connecting',
    guide: '[The client library](../../guides/client.md)',
    calls: `connect ${client('close drain asyncDispose')} ${paths('namespace')}
      ${client('isConnected on off open self')} parseUri`,
    types: 'Client Namespace CallOptions WaitOptions EventOptions',
  },
  {
    file: 'data.md',
    title: 'Reading and writing',
    guide: '[The client library](../../guides/client.md#write)',
    calls: `${paths('get set getJson setJson update delete deleteTree list walk stat read')}
      ${paths('countInWindow count createNumbered transact')} when put del get create count
      ${paths('grant revoke renew')} ${client('lease keys')} encodeName decodeName
      ${paths('revision floor')} ${client('nop')}`,
    types: 'FileContent Lease Compare ReadResult TransactionResult Revision LeaseId',
  },
  {
    file: 'watching.md',
    title: 'Watching',
    guide: '[Watches](../../guides/client.md#watches)',
    calls: `${paths('follow watch watchTransactions wait')} oldestRevision`,
  },
  {
    file: 'locks-and-jobs.md',
    title: 'Locks and jobs',
    guide:
      '[Locks and elections](../../guides/locks.md) and [Background jobs](../../guides/jobs.md)',
    calls: `${paths('withLock lead schedule')} findScheduleError ${paths('once share job lock tryLock')}
      ${paths('readLock writeLock semaphore resumeLock campaign leader observe')}`,
    types: 'Lock QueueEntryOptions',
  },
  {
    file: 'queues.md',
    title: 'Queues',
    guide: '[A durable queue](../../guides/queue.md)',
    calls: paths('queue'),
    types: 'RetryLaterError UnrecoverableError',
  },
  {
    file: 'configuration.md',
    title: 'Configuration',
    guide: '[Configuration](../../guides/config.md)',
    calls: paths('config configs applyConfig'),
    types: 'Config Configs Schema ConfigSurvey',
  },
  {
    file: 'services.md',
    title: 'Services',
    guide: '[The service registry](../../guides/services.md)',
    calls: client('register service'),
  },
  {
    file: 'errors.md',
    title: 'Errors',
    guide: '[Error codes](../errors.md)',
    calls: 'ClusterError isTemporary InvalidValueError RejectedConfigError errorCodes',
    types: 'ErrorCode Effect Retry',
  },
  {
    file: 'administration.md',
    title: 'Administration',
    guide: '[Members](../../operations/members.md)',
    calls: 'Client.admin Admin.*',
    types: 'Admin',
  },
  {
    file: 'stores.md',
    title: 'Stores for middleware (`doozer/stores`)',
    guide: '[Sessions and rate limits](../../guides/stores.md)',
    calls: 'sessionStore rateLimitStore',
  },
  {
    file: 'node.md',
    title: 'Embedded nodes (`doozer/node`)',
    guide: '[Embedding a node](../../guides/embedding.md)',
    calls: 'startNode startCluster',
  },
];
