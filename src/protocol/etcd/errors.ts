/** The status of a failed call. */
export interface EtcdError {
  readonly code: number;
  readonly message: string;
}

export const grpcCodes = {
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

const define = (code: keyof typeof grpcCodes, text: string): EtcdError => ({
  code: grpcCodes[code],
  message: `etcdserver: ${text}`,
});

/** etcd's errors. Clients match on the text, so it must not change. */
export const etcdErrors = {
  emptyKey: define('invalidArgument', 'key is not provided'),
  keyNotFound: define('invalidArgument', 'key not found'),
  valueProvided: define('invalidArgument', 'value is provided'),
  leaseProvided: define('invalidArgument', 'lease is provided'),
  tooManyOperations: define('invalidArgument', 'too many operations in txn request'),
  duplicateKey: define('invalidArgument', 'duplicate key given in txn request'),
  invalidSortOption: define('invalidArgument', 'invalid sort option'),
  requestTooLarge: define('invalidArgument', 'request is too large'),
  userNameEmpty: define('invalidArgument', 'user name is empty'),
  authFailed: define('invalidArgument', 'authentication failed, invalid user ID or password'),
  leaseNotFound: define('notFound', 'requested lease not found'),
  permissionDenied: define('permissionDenied', 'permission denied'),
  invalidToken: define('unauthenticated', 'invalid auth token'),
  tooManyRequests: define('resourceExhausted', 'too many requests'),
  noSpace: define('resourceExhausted', 'mvcc: database space exceeded'),
  leaseExists: define('failedPrecondition', 'lease already exists'),
  userExists: define('failedPrecondition', 'user name already exists'),
  userNotFound: define('failedPrecondition', 'user name not found'),
  roleNameEmpty: define('invalidArgument', 'role name is empty'),
  roleExists: define('failedPrecondition', 'role name already exists'),
  roleNotFound: define('failedPrecondition', 'role name not found'),
  roleNotGranted: define('failedPrecondition', 'role is not granted to the user'),
  permissionNotGiven: define('invalidArgument', 'permission not given'),
  permissionNotGranted: define('failedPrecondition', 'permission is not granted to the role'),
  rootUserMissing: define('failedPrecondition', 'root user does not exist'),
  rootRoleMissing: define('failedPrecondition', 'root user does not have root role'),
  invalidAuthChange: define('invalidArgument', 'invalid auth management'),
  noPasswordUser: {
    code: grpcCodes.unknown,
    message: 'auth: authentication failed, password was given for no password user',
  },
  authNotEnabled: define('failedPrecondition', 'authentication is not enabled'),
  compacted: define('outOfRange', 'mvcc: required revision has been compacted'),
  futureRevision: define('outOfRange', 'mvcc: required revision is a future revision'),
  leaseTtlTooLarge: define('outOfRange', 'too large lease TTL'),
  memberBadUrls: define('invalidArgument', 'given member URLs are invalid'),
  memberNotFound: define('notFound', 'member not found'),
  peerUrlExists: define('failedPrecondition', 'Peer URLs already exists'),
  notEnoughStarted: define(
    'failedPrecondition',
    're-configuration failed due to not enough started members',
  ),
  memberNotLearner: define('failedPrecondition', 'can only promote a learner member'),
  learnerNotReady: define(
    'failedPrecondition',
    'can only promote a learner member which is in sync with leader',
  ),
  notLeader: define('failedPrecondition', 'not leader'),
  badTransferee: define('failedPrecondition', 'bad leader transferee'),
  unhealthy: define('unavailable', 'unhealthy cluster'),
  notSupportedForLearner: define('unavailable', 'rpc not supported for learner'),
  /** The request had no effect. */
  noLeader: define('unavailable', 'no leader'),
  /** The outcome is unknown. */
  timedOut: define('unavailable', 'request timed out'),
  stopped: define('unavailable', 'server stopped'),
} as const;

/** Thrown by the decoders. It is also the status with which the call ends. */
export class MessageError extends Error implements EtcdError {
  override readonly name = 'MessageError';
  readonly code: number;

  constructor({ code, message }: EtcdError) {
    super(message);
    this.code = code;
  }
}

export const malformed = (message: string): MessageError =>
  new MessageError({ code: grpcCodes.invalidArgument, message });

const httpStatuses = new Map<number, number>([
  [grpcCodes.canceled, 408],
  [grpcCodes.unknown, 500],
  [grpcCodes.deadlineExceeded, 504],
  [grpcCodes.notFound, 404],
  [grpcCodes.permissionDenied, 403],
  [grpcCodes.resourceExhausted, 429],
  [grpcCodes.unimplemented, 501],
  [grpcCodes.internal, 500],
  [grpcCodes.unavailable, 503],
  [grpcCodes.unauthenticated, 401],
]);

/** Returns the HTTP status with which the JSON gateway reports `error`. */
export const toHttpStatus = (error: EtcdError): number => httpStatuses.get(error.code) ?? 400;
