import { escapeControls } from '../../base/index.ts';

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
export function prettyLine(json: string): string {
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
