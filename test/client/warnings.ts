import { onTestFinished } from 'vitest';
import { setWarningHandler } from '../../src/client/index.ts';

/** Returns a list that receives the library's warnings until the test ends. */
export function collectWarnings(): string[] {
  const warnings: string[] = [];
  const previous = setWarningHandler((text) => warnings.push(text));
  onTestFinished(() => void setWarningHandler(previous));
  return warnings;
}
