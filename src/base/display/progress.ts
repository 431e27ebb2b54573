export type ProgressReporter = (line: () => string) => void;

const barWidth = 30;

export function formatBar(done: number, total: number): string {
  const share = total === 0 ? 1 : Math.min(1, done / total);
  const bar = '#'.repeat(Math.floor(share * barWidth)).padEnd(barWidth, '.');
  return `[${bar}] ${Math.floor(share * 100)}%`;
}
