// The values with which nodes check a configuration with the programs that follow it.
import { limits } from '../../base/index.ts';
import {
  bytes,
  enumOf,
  flag,
  list,
  type MsgpackCodec,
  optional,
  orNull,
  record,
  text,
  whole,
} from './codecs.ts';

/** A query to the programs that follow a configuration at, above or below one of the paths. */
export type ConfigQuery = {
  /** A `body` of `null` is a deletion. Bodies count only in an offer. */
  readonly files: readonly { readonly path: string; readonly body: Uint8Array | null }[];
  /** True if the programs validate the files as a change, without using them. Otherwise they report on the stored value. */
  readonly isOffer: boolean;
  /** Each program responds once it has seen this revision. */
  readonly revision: number;
  /** How long the programs may take. */
  readonly waitMs: number;
  /**
   * Lists the holders of the files' leases instead, as `doozer locks` does. Each `id` is then a host name
   * and a pid, and a holder that has left its node is `silent`.
   */
  readonly isForLeases?: boolean | undefined;
};

/**
 * Returns true if a node responds to the query within `limits.configBriefSurveyMs`, with the results that have
 * arrived by then. That is an offer with a short wait, or a list of the programs that waits for none.
 */
export const isBriefQuery = ({ isForLeases, isOffer, waitMs }: ConfigQuery): boolean =>
  !isForLeases && waitMs <= (isOffer ? limits.configBriefWaitMs : 0);

/** A setting that a program's schema does not declare, and the declared one that it may be a misspelling of. */
export type UnreadSetting = { readonly setting: string; readonly similar: string | null };

/** A program's response to a `ConfigQuery`. */
export type ConfigVerdict = Pick<ConfigProgram, 'problem' | 'unread'> & {
  /** Only for a glob: the one document that was queried, or else the invalid ones among those queried. */
  readonly documents?: readonly Pick<ConfigProgram, 'path' | 'problem' | 'revision'>[] | undefined;
};

/**
 * A call of `config` or `configs` in a running program. If a query names one document, a call of `configs` has that
 * `path`. Otherwise it has its glob, and a further entry with the same `id` for each stored document that it rejects.
 */
export type ConfigProgram = {
  /** Stays the same when the program reconnects. */
  readonly id: string;
  /** The `client` option of `connect`. */
  readonly name: string;
  /** The program's address without the port, and that of its node. */
  readonly address: string;
  readonly node: string;
  readonly path: string;
  readonly isDocument: boolean;
  /** The revision of the value that the program uses. If it is `silent`, this is its last report. */
  readonly revision: number;
  readonly verdict: 'accepts' | 'rejects' | 'silent';
  /** Why the program rejects the value, with a line for each issue. `null` also if you may not read all of `path`. */
  readonly problem: string | null;
  /** The outermost settings that its schema does not read. Missing if the program cannot tell, or `problem` is withheld. */
  readonly unread?: readonly UnreadSetting[] | undefined;
};

/** The responses to a `ConfigQuery`. It is complete only if `unchecked` is empty. */
export type ConfigSurvey = {
  readonly programs: readonly ConfigProgram[];
  /** The nodes whose programs are unknown. */
  readonly unchecked: readonly { readonly node: string; readonly reason: string }[];
  /** Between nodes only: the addresses of the replicas to which the query was passed on. */
  readonly replicas?: readonly string[];
};

/** The `reason` of an unchecked node in a brief survey. Any other survey waits for these programs. */
export const programsAreReturning = 'its programs may not have reconnected yet';

/** The `reason` of a member that has exited or lost its link, once its programs have had time to move. */
export const memberIsAway = 'it does not respond, and its programs have had time to move';

export const replicaIsAway =
  'this replica is not connected; "doozer status" shows how to dismiss it if it is gone';

/** What a program has made of the stored configuration. */
export type ConfigState = {
  readonly revision: number;
  readonly isDocument: boolean;
  readonly problem: string | null;
};

export const configState: MsgpackCodec<ConfigState> = record({
  revision: whole,
  isDocument: flag,
  problem: orNull(text),
});

export const configFiles = list(
  record({ path: text, body: orNull(bytes) }),
  limits.requestItemsMax,
);

const unreadList = list(
  record({ setting: text, similar: orNull(text) }),
  limits.configProblemCharsMax,
);

/** It is nil only if another field follows. */
export const unreadSettings = optional<ConfigProgram['unread']>({
  write: (to, value) => (value === undefined ? to.null() : unreadList.write(to, value)),
  read: (from) => (from.consumeNull() ? undefined : unreadList.read(from)),
});

export const documentReports = optional(
  list(
    record({ path: text, revision: whole, problem: orNull(text) }),
    limits.configListedDocumentsMax,
  ),
);

/** Returns the characters of a list, with a few for each item. */
export const measureUnread = (unread: ConfigProgram['unread'] = []): number =>
  unread.reduce(
    (sum, { setting, similar }) => sum + 4 + setting.length + (similar?.length ?? 0),
    0,
  );

export const configPrograms: MsgpackCodec<ConfigSurvey['programs']> = list(
  record({
    id: text,
    name: text,
    address: text,
    node: text,
    path: text,
    isDocument: flag,
    revision: whole,
    verdict: enumOf(['accepts', 'rejects', 'silent']),
    problem: orNull(text),
    unread: unreadSettings,
  }),
);

export const uncheckedNodes = list(record({ node: text, reason: text }));

export const sizeOfConfigFiles = (files: ConfigQuery['files']): number =>
  files.reduce((sum, { body, path }) => sum + path.length + (body?.length ?? 0), 0);

/** A character of text takes up to three bytes. */
export const sizeOfConfigProgram = ({ name, path, problem, unread }: ConfigProgram): number =>
  150 + path.length + 3 * (name.length + (problem?.length ?? 0) + measureUnread(unread));
