// What the folders of src/ may import. One row a folder, and a row names only those above it. Kinds: pure (values in,
// values out), types (interfaces only), ported (may wait, but reaches the system only through `ports`), system (may
// touch disk, socket, clock).
//
// `.dependency-cruiser.mjs` and `oxlint.config.mjs` make rules of the rows.

/**
 * @type {Readonly<Record<string, {
 *   readonly kind: 'pure' | 'types' | 'ported' | 'system',
 *   readonly may: readonly string[],
 *   readonly npm: readonly string[],
 * }>>}
 */
// biome-ignore format: a table is read in columns.
export const folders = {
  base:      { kind: 'pure',   may: [], npm: [] },
  paths:     { kind: 'pure',   may: ['base'], npm: [] },
  services:  { kind: 'pure',   may: ['base', 'paths'], npm: [] },
  raft:      { kind: 'pure',   may: ['base'], npm: [] },
  tree:      { kind: 'pure',   may: ['base', 'paths'], npm: [] },
  watch:     { kind: 'pure',   may: ['base', 'paths', 'tree'], npm: [] },
  protocol:  { kind: 'pure',   may: ['base', 'paths', 'raft', 'tree'], npm: ['msgpackr'] },
  ports:     { kind: 'types',  may: ['base', 'raft', 'protocol'], npm: [] },
  platform:  { kind: 'system', may: ['base', 'ports'], npm: ['pino'] },
  wal:       { kind: 'ported', may: ['base', 'raft', 'protocol', 'ports'], npm: [] },
  client:    { kind: 'ported', may: ['base', 'paths', 'services', 'protocol', 'ports'], npm: [] },
  node:      { kind: 'ported', may: ['base', 'paths', 'raft', 'tree', 'watch', 'protocol', 'ports'], npm: [] },
  links:     { kind: 'ported', may: ['base', 'raft', 'protocol', 'ports'], npm: [] },
  tls:       { kind: 'system', may: ['base', 'ports'], npm: [] },
  transport: { kind: 'system', may: ['base', 'raft', 'protocol', 'ports', 'links', 'tls'], npm: ['ws'] },
  server:    { kind: 'ported', may: ['base', 'paths', 'services', 'tree', 'watch', 'protocol', 'ports', 'node'], npm: [] },
  members:   { kind: 'ported', may: ['base', 'paths', 'raft', 'tree', 'protocol', 'ports', 'node'], npm: [] },
  naming:    { kind: 'ported', may: ['base', 'paths', 'ports', 'client'], npm: [] },
  webview:   { kind: 'ported', may: ['base', 'paths', 'services', 'tree', 'protocol', 'ports', 'node'], npm: [] },
  connect:   { kind: 'system', may: ['base', 'paths', 'services', 'protocol', 'ports', 'tls', 'client', 'naming'], npm: ['ws'] },
  registrar: { kind: 'system', may: ['base', 'services', 'platform', 'tls', 'client', 'naming', 'connect'], npm: [] },
  run:       { kind: 'system', may: ['base', 'ports'], npm: [] },
  http:      { kind: 'system', may: ['base', 'paths', 'services', 'protocol', 'ports', 'server'], npm: [] },
  listeners: { kind: 'system', may: ['base', 'paths', 'tree', 'watch', 'protocol', 'ports', 'platform', 'tls', 'node', 'server', 'webview', 'http'], npm: ['ws', 'prom-client', 'preact', 'htm'] },
  store:     { kind: 'system', may: ['base', 'ports'], npm: ['aws4fetch', 'undici'] },
  backup:    { kind: 'ported', may: ['base', 'paths', 'raft', 'tree', 'protocol', 'ports', 'wal', 'client', 'node'], npm: [] },
  life:      { kind: 'ported', may: ['base', 'paths', 'raft', 'tree', 'protocol', 'ports', 'wal', 'client', 'node', 'server', 'members', 'naming', 'backup'], npm: [] },
  sim:       { kind: 'ported', may: ['base', 'paths', 'raft', 'tree', 'watch', 'protocol', 'ports', 'wal', 'client', 'links', 'node', 'server', 'members', 'naming', 'backup', 'life'], npm: [] },
  daemon:    { kind: 'system', may: ['base', 'paths', 'raft', 'tree', 'watch', 'protocol', 'ports', 'platform', 'wal', 'tls', 'transport', 'client', 'node', 'server', 'members', 'naming', 'store', 'backup', 'life', 'connect', 'http', 'listeners'], npm: [] },
  embed:     { kind: 'system', may: ['base', 'platform', 'naming', 'connect', 'daemon'], npm: [] },
  gateway:   { kind: 'system', may: ['base', 'paths', 'services', 'protocol', 'ports', 'platform', 'tls', 'client', 'naming', 'connect', 'registrar'], npm: ['prom-client'] },
  cli:       { kind: 'system', may: ['base', 'paths', 'services', 'protocol', 'ports', 'client', 'naming', 'store', 'backup', 'connect', 'registrar', 'run', 'gateway', 'daemon'], npm: ['commander', 'pino'] },
};

/** The parts of `protocol` that have an index.ts of their own. */
export const protocolParts = ['client', 'dns', 'doozer'];

export const foldersOfKind = (...kinds) =>
  Object.keys(folders).filter((name) => kinds.includes(folders[name].kind));
