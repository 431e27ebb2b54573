import assert from 'node:assert/strict';
import { SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { connect } from 'doozer';

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
await import('./tracing.js');

const client = await connect();
exporter.reset();
const parentId = await trace.getTracer('test').startActiveSpan('parent', async (span) => {
  await client.set('/traced', 'a');
  await assert.rejects(client.set('/traced', 'b', { ifAbsent: true }));
  return span.spanContext().spanId;
});
await client.close();
assert.deepEqual(
  exporter
    .getFinishedSpans()
    .map((span) => [span.name, span.attributes, span.status.code, span.parentSpanContext?.spanId]),
  [SpanStatusCode.UNSET, SpanStatusCode.ERROR].map((code) => [
    'doozer set',
    { 'doozer.path': '/traced' },
    code,
    parentId,
  ]),
);
