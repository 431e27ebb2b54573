import { parseDuration } from '../base/index.ts';

const hourMs = 3_600_000;
/** `ms` for people: `24 h`, `5 s`, `1.5 s`, `250 ms`. */
export function durationText(ms: number): string {
  if (ms !== 0 && ms % hourMs === 0) return `${ms / hourMs} h`;
  return Math.abs(ms) >= 1000 ? `${ms / 1000} s` : `${ms} ms`;
}

/** Aborted after `ms`, or after the longest time that a timer holds, some 24 days. */
export const signalAfter = (ms: number): AbortSignal =>
  AbortSignal.timeout(Math.min(Math.ceil(ms), 2 ** 31 - 1));

const dayMs = 86_400_000;

/** A time as `parseDuration` takes it, with weeks and days before the rest: `7d`, `1d12h`. `null`: it is none, or below 0. */
export function parseSpan(text: string): number | null {
  const [, weeks = '0', days = '0', rest = ''] =
    /^(?:([0-9]+(?:\.[0-9]+)?)w)?(?:([0-9]+(?:\.[0-9]+)?)d)?(.*)$/s.exec(text) ?? [];
  const ms = rest === '' && text !== '' ? 0 : parseDuration(rest);
  if (ms === null || rest.startsWith('-')) return null;
  const spanMs = (Number(weeks) * 7 + Number(days)) * dayMs + ms;
  return Number.isFinite(spanMs) ? spanMs : null;
}
