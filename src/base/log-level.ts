/** The log levels. Each level includes those before it. */
export const logLevels = ['error', 'info', 'debug'] as const;
/** How much a process logs. */
export type LogLevel = (typeof logLevels)[number];

/** Returns `null` for an unknown level. */
export const parseLogLevel = (text: string): LogLevel | null =>
  logLevels.find((level) => level === text) ?? null;
