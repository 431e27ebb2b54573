/** Formats a metric as a row of docs/reference/metrics.md. */
export function formatMetricRow({ help, kind, labels = [], name }): string {
  const shown = labels.map((label) => `\`${label}\``).join(', ');
  return `| \`${name}\` | ${kind} | ${shown} | ${help} |`.replaceAll(' |  | ', ' | | ');
}
