import { type Logger as PinoLogger, pino, stdTimeFunctions } from 'pino';
import type { LogLevel } from '../../base/index.ts';
import { escapeControls } from '../../base/index.ts';
import type { LogFields, Logger } from '../interfaces/index.ts';
import { LogOutput } from './log-output.ts';

/**
 * The root logger of a process. Its level can change at runtime and applies to all child loggers.
 */
export type ProcessLogger = Logger & {
  readonly level: LogLevel;
  readonly setLevel: (level: LogLevel) => void;
  readonly output: LogOutput;
};

/** `etcd-json` repeats the time as `ts`, which readers of etcd's log require. */
export type LogFormat = 'json' | 'etcd-json' | 'pretty';

function formatEtcdTimeFields(): string {
  const time = new Date().toISOString();
  return `,"ts":"${time}","time":"${time}"`;
}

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
      timestamp: format === 'etcd-json' ? formatEtcdTimeFields : stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    // Avoid pino's own destinations. They tolerate no error but EPIPE, and never write again after
    // that.
    {
      write: (line: string) =>
        output.writeLine(format === 'pretty' ? formatPrettyLine(line) : line),
    },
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

function wrap(log: PinoLogger, sharedLevel: SharedLevel): Logger {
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

const colours: Readonly<Record<string, string>> = {
  error: '\u001b[31m',
  info: '\u001b[32m',
  debug: '\u001b[2m',
};
const resetColour = '\u001b[0m';

/**
 * Formats a JSON log line for humans: time of day (UTC), level, message, then the fields as
 * `name=value`. Other input is returned unchanged. The node id comes last, because it is the same
 * on every line.
 */
export function formatPrettyLine(json: string): string {
  const line = parseLine(json);
  if (line === null) return json;
  const { level, time, msg, node, ...fields } = line;
  const levelName = typeof level === 'string' ? level : '';
  const clock = typeof time === 'string' ? time.slice(11, 23) : '';
  const rest = Object.entries(node === undefined ? fields : { ...fields, node });
  const fieldText = rest.map(([name, value]) => ` ${name}=${formatValue(value)}`).join('');
  const head = `${colours[levelName] ?? ''}${levelName.padEnd(5)}${resetColour}`;
  return `${clock} ${head} ${escapeControls(formatMessage(msg) + fieldText)}\n`;
}

function parseLine(json: string): Readonly<Record<string, unknown>> | null {
  try {
    const value: unknown = JSON.parse(json);
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : null;
  } catch {
    return null;
  }
}

const formatValue = (value: unknown): string =>
  typeof value === 'string' && /^[!-~]+$/.test(value) ? value : JSON.stringify(value);

const formatMessage = (value: unknown): string =>
  typeof value === 'string' && /^[ -~]*$/.test(value) ? value : JSON.stringify(value);
