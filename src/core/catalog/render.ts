import { limits, utf8 } from '../../base/index.ts';
import { hashBytes, initialHash } from './blocking-index.ts';
import { agent, toCatalogEntry, toCheck, toHealthEntry } from './consul.ts';
import { type CatalogEntry, isSelected } from './entries.ts';
import { CatalogError, type CatalogSelection, datacenter } from './query.ts';

const chunkCharacters = 32 * 1024;

/** A JSON response body. */
export class JsonBody {
  readonly chunks: Uint8Array[] = [];
  byteCount = 0;
  hash = initialHash;
  #unflushedText = '';
  #separator = '';

  constructor(opening: string) {
    this.#unflushedText = opening;
  }

  /** Appends an element of the outermost array or object. */
  add(json: string): void {
    this.#unflushedText += this.#separator + json;
    this.#separator = ',';
    if (this.#unflushedText.length >= chunkCharacters) this.#flush();
  }

  end(closing: string): this {
    this.#unflushedText += `${closing}\n`;
    this.#flush();
    return this;
  }

  #flush(): void {
    const chunk = utf8(this.#unflushedText);
    this.#unflushedText = '';
    this.chunks.push(chunk);
    this.byteCount += chunk.length;
    this.hash = hashBytes(this.hash, chunk);
    if (this.byteCount <= limits.catalogResponseBytesMax) return;
    const message = `The response exceeds ${limits.catalogResponseBytesMax} bytes: select one service or tag`;
    throw new CatalogError(400, 'ERR_TOO_LARGE', message);
  }
}

const elements = {
  catalog: toCatalogEntry,
  health: toHealthEntry,
  checks: toCheck,
  targets: toTargetGroup,
} as const;

/** Renders the entries of each service, and yields between entries. @throws CatalogError */
export function* render(
  selection: CatalogSelection,
  services: readonly (readonly CatalogEntry[])[],
): Generator<void, JsonBody> {
  const { format, port } = selection;
  if (format === 'agent') return new JsonBody(JSON.stringify(agent)).end('');
  if (format === 'datacenters') return new JsonBody(JSON.stringify([datacenter])).end('');
  if (format === 'services') return yield* renderServices(services);
  const body = new JsonBody('[');
  for (const entries of services) {
    for (const entry of entries) {
      if (isSelected(entry, selection)) body.add(JSON.stringify(elements[format](entry, port)));
      yield;
    }
  }
  return body.end(']');
}

/** Maps each service to the tags of all its instances. */
function* renderServices(
  services: readonly (readonly CatalogEntry[])[],
): Generator<void, JsonBody> {
  const body = new JsonBody('{');
  for (const entries of services) {
    const tags = new Set<string>();
    for (const { instance } of entries) {
      for (const tag of instance.tags) tags.add(tag);
      yield;
    }
    const [first] = entries;
    if (first !== undefined) body.add(`"${first.service}":${JSON.stringify([...tags].sort())}`);
  }
  return body.end('}');
}

/** Returns a target group of Prometheus's HTTP service discovery. `port` is a named port. */
function toTargetGroup({ id, instance, service, weight }: CatalogEntry, port: string | null) {
  const { address, meta, ports, state, tags, version } = instance;
  const labels: Record<string, string> = {};
  const add = (name: string, value: string | number): void => {
    // Prometheus rejects the whole response if one label name is invalid.
    labels[`__meta_doozer_${name.replace(/[^A-Za-z0-9_]/g, '_')}`] = `${value}`;
  };
  // The outer commas let a regular expression match a tag at any position.
  const fields = { service, id, state, weight, version, tags: `,${tags.join()},` };
  for (const [name, value] of Object.entries(fields)) add(name, value);
  for (const [name, value] of Object.entries(meta)) add(`meta_${name}`, value);
  for (const [name, value] of Object.entries(ports)) add(`port_${name}`, value);
  const target = port === null ? address : address.replace(/[0-9]+$/, `${ports[port]}`);
  return { targets: [target], labels };
}
