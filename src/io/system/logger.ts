import pino from 'pino';
import type { LogLevel } from '../../base/index.ts';
import type { LogFields, Logger } from '../interfaces/index.ts';
import { LogOutput } from './log-output.ts';
import { prettyLine } from './pretty-line.ts';

/**
 * The root logger of a process. Its level can change at runtime and applies to all child loggers.
 */
export type ProcessLogger = Logger & {
  readonly level: LogLevel;
  readonly setLevel: (level: LogLevel) => void;
  readonly output: LogOutput;
};

export type LogFormat = 'json' | 'pretty';

/**
 * Creates a logger that writes one line per message, with level, time and fields, as JSON or in a
 * human-readable format.
 */
export function pinoLogger(
  level: LogLevel,
  fields: LogFields,
  format: LogFormat = 'json',
  output = new LogOutput(),
): ProcessLogger {
  const base = pino(
    {
      // A pino child's level is fixed at creation, so pino passes everything and `wrap` does the
      // filtering.
      level: 'debug',
      base: { ...fields },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    // Avoid pino's own destinations. They tolerate no error but EPIPE, and never write again after
    // that.
    { write: (line: string) => output.line(format === 'json' ? line : prettyLine(line)) },
  );
  const sharedLevel: SharedLevel = { level };
  const logger = wrap(base, sharedLevel);
  return {
    ...logger,
    output,
    get level() {
      return sharedLevel.level;
    },
    setLevel: (next) => {
      if (next === sharedLevel.level) return;
      const before = sharedLevel.level;
      sharedLevel.level = next;
      // Always log this, so that readers know which messages are omitted from here on.
      base.info({ before, now: next }, 'log level changed');
    },
  };
}

/** The level shared by a logger and all its children. */
type SharedLevel = { level: LogLevel };

function wrap(log: pino.Logger, sharedLevel: SharedLevel): Logger {
  return {
    error: (fields, message) => log.error(fields, message),
    info: (fields, message) => {
      if (sharedLevel.level !== 'error') log.info(fields, message);
    },
    debug: (fields, message) => {
      if (sharedLevel.level === 'debug') log.debug(fields, message);
    },
    child: (fields) => wrap(log.child({ ...fields }), sharedLevel),
  };
}
