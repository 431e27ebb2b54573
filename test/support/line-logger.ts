import type { Logger } from '../../src/io/interfaces/index.ts';

/** Returns a logger that appends one line per message to `lines`. */
export function lineLogger(lines: string[]): Logger {
  const logger: Logger = {
    error: (fields, message) => lines.push(`error ${message} ${JSON.stringify(fields)}`),
    info: (fields, message) => lines.push(`info ${message} ${JSON.stringify(fields)}`),
    debug: (fields, message) => lines.push(`debug ${message} ${JSON.stringify(fields)}`),
    child: () => logger,
  };
  return logger;
}
