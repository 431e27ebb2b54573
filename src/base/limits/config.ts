// Limits of the library's `config` and `configs`, and of the checks that its programs make for `doozer config`.
import { kib, mib } from './units.ts';

export const configLimits = {
  /** The files of a directory. Each update validates all of them, in steps that block the program. */
  configFilesMax: 20_000,
  /** The documents of one call of `configs`. More fail its start. While it runs, further ones are invalid. */
  configDocumentsMax: 100_000,
  /** The invalid documents that one call of `configs` names in a survey. It only counts further ones. */
  configListedDocumentsMax: 200,
  /** The least time between two writes of the cache of `configs`. */
  configCacheIntervalMs: 1000,
  /**
   * The values in a document and their characters, with YAML's aliases expanded, and their nesting
   * depth. Every program that follows the document parses it. A document beyond a limit is invalid.
   */
  documentValuesMax: 100_000,
  documentCharsMax: 16 * mib,
  documentDepthMax: 100,
  /** A history or a plan names the changed settings of a document up to this size. YAML is slow to parse. */
  documentComparedBytesMax: 128 * kib,
  /** The attempts of `doozer config` to write while other clients write first. It then fails. */
  documentWriteAttemptsMax: 100,
  /** How long a start waits for a majority before it uses `local`, then `cacheFile`, and before it warns. */
  configLocalAfterMs: 1000,
  configCacheAfterMs: 2000,
  configWaitWarningMs: 5000,
  /** A node whose state may be older than this notifies its programs that they are not current. */
  configStaleMs: 3000,
  /**
   * How long a node that has restarted, or has turned clients away, delays a survey for its programs to return. The
   * library retries at least once a second.
   */
  configReturnMs: 2000,
  /**
   * If a member does not respond, a survey is repeated after this time, in which its programs move to other nodes.
   * That takes longer if the member's connections have not been closed.
   */
  configFailoverMs: 250,
  configSilentFailoverMs: 3500,
  /** A document whose schema makes no progress for this long is invalid until the schema finishes. */
  configValidationStallMs: 10_000,
  /** The same at the start of `configs`, once another document is valid. */
  configStartStallMs: 1000,
  /** The configurations that one connection reports on. A further one works, but is not surveyed. */
  configFollowersPerConnectionMax: 10_000,
  /** A program's reason for a rejection. A longer one is truncated. A longer list of unread settings is not sent. */
  configProblemCharsMax: 1000,
  /** The surveys that a program handles at once. It stays silent in further ones. */
  configProbesMax: 64,
  /** How long a survey waits for the programs: by default, and at most. A later one counts as silent. */
  configSurveyMs: 5000,
  configSurveyMsMax: 120_000,
  /** A brief survey, as the commands of 0.11.0 request: how long it waits for the programs, and for the other nodes. */
  configBriefWaitMs: 180,
  configBriefSurveyMs: 250,
  /** The surveys that a node runs at once for its clients, and with brief ones. A further one waits for its client's retry. */
  configSurveysMax: 32,
  configBriefSurveysMax: 64,
  /** A node's records of the process behind each lease. A small node has less. Further locks show only an address. */
  leaseHolderBytesMax: 8 * mib,
  /** The programs that one node probes in a survey, and the size of the result. The rest is reported as not checked. */
  configSurveyProgramsMax: 20_000,
  configSurveyBytesMax: 4 * mib,
  /** The replicas in a chain through which a survey is passed on. Further ones are reported as not checked. */
  configSurveyHopsMax: 4,
} as const;
