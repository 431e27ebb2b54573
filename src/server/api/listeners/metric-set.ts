import { type Metric, Registry } from 'prom-client';
import { type HistogramView, must } from '../../../base/index.ts';

type Labels = { readonly [label: string]: string };

export type LabelledValues<Value = number> = readonly (readonly [labels: Labels, value: Value])[];

/** `read` is called on each scrape. */
export type MetricDefinition<Scrape, Value = number> = {
  readonly name: string;
  readonly help: string;
  readonly labels?: readonly string[];
  readonly read: (scrape: Scrape) => Value | LabelledValues<Value>;
};

type MetricTables<Scrape> = {
  readonly gauges: readonly MetricDefinition<Scrape>[];
  readonly counters: readonly MetricDefinition<Scrape>[];
  readonly histograms: readonly MetricDefinition<Scrape, HistogramView>[];
};

type Sample = { readonly metricName: string; readonly labels: Labels; readonly value: number };

/** Omits the sample if the value is unknown. */
export const valueOrNone = (value: number | null | undefined): LabelledValues =>
  value === null || value === undefined ? [] : [[{}, value]];

function toSamples(name: string, labels: Labels, value: number | HistogramView): Sample[] {
  if (typeof value === 'number') return [{ metricName: name, labels, value }];
  let cumulative = 0;
  const buckets = [...value.bounds, '+Inf'].map((bound, i) => {
    cumulative += value.counts[i] ?? 0;
    return {
      metricName: `${name}_bucket`,
      labels: { ...labels, le: `${bound}` },
      value: cumulative,
    };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: value.sum },
    { metricName: `${name}_count`, labels, value: value.count },
  ];
}

/** Exports values that are recorded elsewhere. The library's own metrics export only what they record. */
export class MetricSet<Scrape> {
  readonly #registry = new Registry();
  #currentScrapeData: Scrape | null = null;

  constructor({ gauges, counters, histograms }: MetricTables<Scrape>) {
    for (const metric of gauges) this.#add('gauge', metric);
    for (const metric of counters) this.#add('counter', metric);
    for (const metric of histograms) this.#add('histogram', metric);
  }

  render(scrape: Scrape): Promise<string> {
    this.#currentScrapeData = scrape;
    return this.#registry.metrics();
  }

  #add(type: string, { name, help, read }: MetricDefinition<Scrape, number | HistogramView>): void {
    const get = () => {
      const result = read(must(this.#currentScrapeData, 'metrics are read only during a scrape'));
      const values =
        typeof result === 'number' || 'bounds' in result
          ? toSamples(name, {}, result)
          : result.flatMap(([labels, value]) => toSamples(name, labels, value));
      return { name, help, type, values };
    };
    this.#registry.registerMetric({ name, get } as unknown as Metric);
  }
}

/** Lets the scrapes of one iteration of the event loop share a result, if they have the same permissions. */
export function shareRendering<Permissions>(
  render: (permissions: Permissions) => Promise<string>,
): (permissions: Permissions) => Promise<Uint8Array> {
  const nextResults = new Map<Permissions, Promise<Uint8Array>>();
  return (permissions) => {
    const result =
      nextResults.get(permissions) ??
      new Promise(setImmediate).then(async () => {
        nextResults.delete(permissions);
        return Buffer.from(await render(permissions));
      });
    nextResults.set(permissions, result);
    return result;
  };
}
