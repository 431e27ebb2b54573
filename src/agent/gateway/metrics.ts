import { Counter, Gauge, Registry } from 'prom-client';

type MetricSamples = readonly (readonly [
  labels: { readonly [label: string]: string },
  value: number,
])[];

/** A metric as docs/reference/metrics.md lists it. `read` is called at each scrape. */
export type Metric = {
  readonly name: string;
  readonly kind: 'gauge' | 'counter';
  readonly help: string;
  readonly labels?: readonly string[];
  readonly read: () => MetricSamples;
};

/**
 * Creates the Prometheus registry. Values are kept as plain numbers and copied into it at each
 * scrape.
 */
export function createRegistry(metrics: readonly Metric[]): Registry {
  const registry = new Registry();
  for (const { help, kind, labels = [], name, read } of metrics) {
    const Kind = (kind === 'gauge' ? Gauge : Counter) as typeof Gauge;
    const metric: Gauge = new Kind({
      name,
      help,
      labelNames: [...labels],
      registers: [registry],
      collect() {
        metric.reset();
        const values = read();
        // The counter was just reset, so incrementing it sets its value.
        for (const [labelValues, value] of values) metric.inc(labelValues, value);
        // A metric without labels would otherwise be reported as 0.
        if (values.length === 0) metric.remove({});
      },
    });
  }
  return registry;
}
