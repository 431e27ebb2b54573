// The modules of src/ and what each may import. A row may only name rows above it.
//
// Kinds: `pure` (no I/O and no waiting), `types` (interfaces only), `ported` (asynchronous, but does I/O only through
// io/interfaces, so that it runs in the simulator), `system` (uses the disk, sockets or the clock directly),
// `portable` (uses only what both Node and a browser have), `browser` (is bundled for the browser, and has its own tsconfig.json).
//
// .dependency-cruiser.mjs and oxlint.config.mjs derive their rules from this table.

/**
 * @type {Readonly<Record<string, {
 *   readonly kind: 'pure' | 'types' | 'ported' | 'portable' | 'system' | 'browser',
 *   readonly may: readonly string[],
 *   readonly npm: readonly string[],
 * }>>}
 */
// biome-ignore format: aligned columns are easier to read.
export const modules = {
  base:                     { kind: 'pure',   may: [], npm: [] },
  'core/paths':             { kind: 'pure',   may: ['base'], npm: [] },
  'core/secrets':           { kind: 'pure',   may: ['base'], npm: [] },
  'core/services':          { kind: 'pure',   may: ['base', 'core/paths', 'core/secrets'], npm: [] },
  'core/locks':             { kind: 'pure',   may: ['base', 'core/paths'], npm: [] },
  'core/catalog':           { kind: 'pure',   may: ['base', 'core/services'], npm: [] },
  'core/health':            { kind: 'pure',   may: ['base', 'core/paths'], npm: [] },
  'core/jobs':              { kind: 'ported', may: ['base', 'core/paths', 'core/locks', 'core/secrets'], npm: [] },
  'core/documents':         { kind: 'ported', may: ['base', 'core/secrets'], npm: ['jsonc-parser', 'smol-toml', 'yaml'] },
  'core/raft':              { kind: 'pure',   may: ['base'], npm: [] },
  'core/tree':              { kind: 'pure',   may: ['base', 'core/paths'], npm: [] },
  'core/roster':            { kind: 'pure',   may: ['base', 'core/paths', 'core/tree'], npm: [] },
  'core/watch':             { kind: 'pure',   may: ['base', 'core/paths', 'core/tree'], npm: [] },
  'core/undo':              { kind: 'pure',   may: ['base', 'core/paths'], npm: [] },
  protocol:                 { kind: 'pure',   may: ['base', 'core/paths', 'core/health', 'core/raft', 'core/tree'], npm: ['msgpackr', '@bufbuild/protobuf'] },
  'protocol/http2':         { kind: 'pure',   may: ['base'], npm: [] },
  'io/interfaces':          { kind: 'types',  may: ['base', 'core/health', 'core/raft', 'protocol'], npm: [] },
  'io/async':               { kind: 'ported', may: ['io/interfaces'], npm: [] },
  'io/directories':         { kind: 'system', may: [], npm: [] },
  'io/addresses':           { kind: 'system', may: ['base'], npm: [] },
  'io/system':              { kind: 'system', may: ['base', 'core/health', 'io/interfaces', 'io/async', 'io/addresses', 'io/directories'], npm: ['pino', 'bcryptjs', 'koffi'] },
  'io/tls':                 { kind: 'system', may: ['base', 'core/health', 'io/interfaces'], npm: [] },
  'io/x509':                { kind: 'system', may: [], npm: ['@peculiar/asn1-schema', '@peculiar/asn1-x509'] },
  'io/catalog':             { kind: 'system', may: ['base', 'core/catalog', 'io/interfaces'], npm: [] },
  'io/object-store':        { kind: 'system', may: ['base', 'io/interfaces', 'io/directories'], npm: ['@aws-sdk/core', '@aws-sdk/credential-provider-login', '@aws-sdk/credential-provider-sso', '@aws-sdk/nested-clients', '@smithy/credential-provider-imds', '@smithy/core', '@smithy/fetch-http-handler', 'aws4'] },
  'client/common':          { kind: 'ported', may: ['base', 'core/paths', 'protocol'], npm: [] },
  'client/transport':       { kind: 'ported', may: ['base', 'protocol', 'io/interfaces', 'io/async', 'client/common'], npm: [] },
  'client/data':            { kind: 'ported', may: ['base', 'core/paths', 'protocol', 'io/interfaces', 'io/async', 'client/common', 'client/transport'], npm: [] },
  'client/locks':           { kind: 'ported', may: ['base', 'core/paths', 'io/interfaces', 'io/async', 'client/common', 'client/transport', 'client/data'], npm: [] },
  'client/jobs':            { kind: 'ported', may: ['base', 'core/paths', 'core/locks', 'core/jobs', 'core/secrets', 'protocol', 'io/interfaces', 'io/async', 'client/common', 'client/transport', 'client/data', 'client/locks'], npm: [] },
  'client/config':          { kind: 'ported', may: ['base', 'core/paths', 'core/secrets', 'core/documents', 'protocol', 'io/interfaces', 'io/async', 'client/common', 'client/transport', 'client/data'], npm: [] },
  'client/services':        { kind: 'ported', may: ['base', 'core/services', 'core/secrets', 'io/interfaces', 'io/async', 'client/common', 'client/transport', 'client/data', 'client/locks'], npm: [] },
  client:                   { kind: 'ported', may: ['base', 'core/paths', 'core/services', 'protocol', 'io/interfaces', 'io/async', 'client/common', 'client/transport', 'client/data', 'client/locks', 'client/jobs', 'client/config', 'client/services'], npm: [] },
  'client/discovery':       { kind: 'ported', may: ['base', 'core/paths', 'io/interfaces', 'client'], npm: [] },
  'client/connect':         { kind: 'system', may: ['base', 'core/services', 'core/health', 'protocol', 'io/interfaces', 'io/async', 'io/addresses', 'io/directories', 'io/tls', 'client', 'client/discovery'], npm: ['croner', 'ws'] },
  'client/stores':          { kind: 'system', may: ['base', 'client'], npm: [] },
  'server/values':          { kind: 'ported', may: ['base', 'core/tree', 'io/interfaces'], npm: [] },
  'server/wal':             { kind: 'ported', may: ['base', 'core/paths', 'core/raft', 'core/tree', 'protocol', 'io/interfaces', 'io/async', 'server/values'], npm: [] },
  'server/peer':            { kind: 'ported', may: ['base', 'protocol', 'io/interfaces', 'io/async'], npm: [] },
  'server/peer/websocket':  { kind: 'system', may: ['base', 'protocol', 'io/interfaces', 'io/tls', 'server/peer'], npm: ['ws'] },
  'server/node':            { kind: 'ported', may: ['base', 'core/paths', 'core/raft', 'core/tree', 'core/watch', 'protocol', 'io/interfaces', 'server/values'], npm: [] },
  'server/autopilot':       { kind: 'ported', may: ['base', 'core/paths', 'core/raft', 'core/tree', 'core/roster', 'io/interfaces', 'io/async', 'server/node'], npm: [] },
  'server/backup':          { kind: 'ported', may: ['base', 'core/paths', 'core/raft', 'core/tree', 'core/undo', 'core/watch', 'protocol', 'io/interfaces', 'io/async', 'server/values'], npm: [] },
  'server/api/rpc':         { kind: 'ported', may: ['base', 'core/paths', 'core/services', 'core/health', 'core/tree', 'core/roster', 'protocol', 'io/interfaces', 'io/async', 'server/node'], npm: [] },
  'server/api/http':        { kind: 'system', may: ['base', 'core/paths', 'core/jobs', 'core/services', 'core/catalog', 'protocol', 'io/interfaces', 'io/async', 'io/catalog', 'client', 'server/api/rpc'], npm: [] },
  'server/api/etcd':        { kind: 'ported', may: ['base', 'core/paths', 'core/health', 'core/tree', 'core/roster', 'protocol', 'io/interfaces', 'server/node', 'server/api/rpc'], npm: [] },
  'server/api/web':         { kind: 'ported', may: ['base', 'core/paths', 'core/services', 'core/locks', 'core/health', 'core/secrets', 'core/tree', 'protocol', 'io/interfaces', 'server/node', 'server/api/rpc'], npm: [] },
  'server/api/listeners':   { kind: 'system', may: ['base', 'core/paths', 'core/locks', 'core/jobs', 'core/health', 'core/tree', 'protocol', 'io/interfaces', 'io/system', 'io/tls', 'server/node', 'server/api/rpc', 'server/api/http'], npm: ['ws', 'prom-client'] },
  'server/api/web/listener': { kind: 'system', may: ['base', 'core/paths', 'core/health', 'core/tree', 'core/secrets', 'protocol', 'io/interfaces', 'io/system', 'io/tls', 'server/node', 'server/api/rpc', 'server/api/http', 'server/api/listeners', 'server/api/web'], npm: ['ws'] },
  'server/api/etcd/grpc':   { kind: 'ported', may: ['base', 'core/tree', 'protocol', 'protocol/http2', 'io/interfaces', 'server/api/rpc', 'server/api/etcd'], npm: [] },
  'server/api/etcd/listener': { kind: 'system', may: ['base', 'core/paths', 'core/health', 'core/tree', 'core/roster', 'protocol', 'protocol/http2', 'io/interfaces', 'io/system', 'io/tls', 'server/node', 'server/api/rpc', 'server/api/http', 'server/api/listeners', 'server/api/etcd', 'server/api/etcd/grpc'], npm: [] },
  'server/lifecycle':       { kind: 'ported', may: ['base', 'core/paths', 'core/health', 'core/raft', 'core/tree', 'core/roster', 'protocol', 'io/interfaces', 'io/async', 'client', 'client/discovery', 'server/values', 'server/wal', 'server/node', 'server/autopilot', 'server/backup', 'server/api/rpc'], npm: [] },
  'server/daemon':          { kind: 'system', may: ['base', 'core/paths', 'core/health', 'core/raft', 'core/tree', 'core/roster', 'protocol', 'io/interfaces', 'io/async', 'io/directories', 'io/system', 'io/tls', 'io/x509', 'io/object-store', 'client', 'client/discovery', 'client/connect', 'server/wal', 'server/peer/websocket', 'server/backup', 'server/api/rpc', 'server/api/http', 'server/api/listeners', 'server/api/web/listener', 'server/api/etcd/listener', 'server/lifecycle'], npm: [] },
  'server/embed':           { kind: 'system', may: ['base', 'core/jobs', 'io/interfaces', 'io/directories', 'io/system', 'io/tls', 'client', 'client/discovery', 'client/connect', 'server/daemon'], npm: [] },
  'agent/run-state':        { kind: 'pure',   may: ['base'], npm: [] },
  'agent/run-loop':         { kind: 'ported', may: ['base', 'io/async', 'client', 'agent/run-state'], npm: [] },
  operations:               { kind: 'portable', may: ['base', 'core/paths', 'core/locks', 'core/jobs', 'core/services', 'core/health', 'core/secrets', 'core/documents', 'core/tree', 'core/undo', 'protocol', 'client', 'agent/run-state', 'agent/run-loop'], npm: [] },
  'agent/registration':     { kind: 'system', may: ['base', 'core/services', 'core/secrets', 'agent/run-state', 'agent/run-loop', 'io/async', 'io/system', 'io/tls', 'client', 'client/discovery', 'client/connect'], npm: [] },
  'agent/supervisor':       { kind: 'system', may: ['base', 'core/services', 'core/secrets', 'io/interfaces', 'io/async', 'io/directories', 'agent/run-state', 'agent/run-loop'], npm: ['koffi'] },
  'agent/gateway/dns-wire': { kind: 'pure',   may: ['base'], npm: [] },
  'agent/gateway':          { kind: 'system', may: ['base', 'core/paths', 'core/services', 'core/secrets', 'core/catalog', 'core/health', 'io/interfaces', 'io/catalog', 'io/async', 'io/directories', 'io/system', 'io/tls', 'client', 'client/connect', 'agent/registration', 'agent/gateway/dns-wire'], npm: ['prom-client'] },
  'agent/mirror':           { kind: 'system', may: ['base', 'core/paths', 'core/health', 'core/tree', 'core/roster', 'protocol', 'io/interfaces', 'io/directories', 'io/tls', 'client', 'client/connect'], npm: [] },
  'cli/kit':                { kind: 'system', may: ['base', 'core/paths', 'core/secrets', 'protocol', 'io/directories', 'client', 'client/discovery', 'server/backup', 'agent/supervisor', 'operations'], npm: ['chrono-node', 'commander', 'koffi'] },
  'cli/node-settings':      { kind: 'system', may: ['base', 'core/secrets', 'core/documents', 'io/system', 'client/discovery', 'server/daemon', 'cli/kit'], npm: ['yaml'] },
  'cli/doozer-etcd':        { kind: 'system', may: ['base', 'core/documents', 'core/tree', 'protocol', 'io/interfaces', 'io/directories', 'io/tls', 'client/discovery', 'server/daemon', 'agent/mirror', 'cli/kit', 'cli/node-settings'], npm: ['commander', 'koffi'] },
  'cli/doozerd':            { kind: 'system', may: ['base', 'core/paths', 'core/tree', 'io/interfaces', 'io/system', 'io/tls', 'io/x509', 'client/discovery', 'server/daemon', 'cli/kit', 'cli/node-settings', 'cli/doozer-etcd'], npm: ['commander'] },
  'cli/doozer':             { kind: 'system', may: ['base', 'core/paths', 'core/services', 'core/locks', 'core/jobs', 'core/health', 'core/secrets', 'core/documents', 'core/tree', 'core/roster', 'core/undo', 'protocol', 'io/interfaces', 'io/directories', 'io/system', 'io/tls', 'io/x509', 'io/object-store', 'client', 'client/discovery', 'client/connect', 'server/backup', 'server/daemon', 'agent/run-state', 'agent/run-loop', 'agent/registration', 'agent/supervisor', 'agent/gateway', 'agent/mirror', 'cli/kit', 'cli/node-settings', 'cli/doozerd', 'operations'], npm: ['commander', 'diff', 'dotenv', 'jsonc-parser', 'properties-file', 'toml-eslint-parser', 'yaml'] },
  cli:                      { kind: 'system', may: ['base', 'io/directories', 'cli/kit', 'cli/doozerd', 'cli/doozer'], npm: [] },
  web:                      { kind: 'browser', may: ['base', 'core/paths', 'core/locks', 'core/jobs', 'core/services', 'core/health', 'core/secrets', 'core/documents', 'core/tree', 'core/undo', 'protocol', 'io/interfaces', 'client', 'server/api/web', 'operations'], npm: ['@bufbuild/protobuf', 'preact', 'diff', 'yaml', '@codemirror/commands', '@codemirror/lang-json', '@codemirror/lang-yaml', '@codemirror/language', '@codemirror/lint', '@codemirror/search', '@codemirror/state', '@codemirror/view', '@lezer/highlight'] },
};

/** The top-level directories of src/, each with the other areas that it may import. */
export const areas = {
  base: [],
  core: ['base'],
  protocol: ['base', 'core'],
  io: ['base', 'core', 'protocol'],
  client: ['base', 'core', 'protocol', 'io'],
  server: ['base', 'core', 'protocol', 'io', 'client'],
  agent: ['base', 'core', 'protocol', 'io', 'client'],
  operations: ['base', 'core', 'protocol', 'io', 'client', 'agent'],
  cli: ['base', 'core', 'protocol', 'io', 'client', 'server', 'agent', 'operations'],
  web: ['base', 'core', 'protocol', 'io', 'client', 'server', 'agent', 'operations'],
};

const names = Object.keys(modules);

/** The directories with a public index.ts. The extra ones let a program load a part without its whole module. */
export const entryPoints = [
  ...names.filter((name) => modules[name].kind !== 'browser'),
  'core/documents/json-syntax',
  'core/documents/yaml-syntax',
  'protocol/native',
  'protocol/legacy',
  'protocol/etcd',
  'client/connect/routed',
  'server/api/web/page-types',
  'server/daemon/config',
];

/**
 * Other modules import these file by file, and their index.ts only describes them. Through an index, every
 * start of a command would evaluate the files of all others.
 */
export const importedByFile = names.filter((name) => /^(cli\/|operations$)/.test(name));

export const modulesOfKind = (...kinds) =>
  names.filter((name) => kinds.includes(modules[name].kind));

/** Returns the modules whose directories lie inside that of `name`. */
export const nestedModules = (name) => names.filter((other) => other.startsWith(`${name}/`));

/** Returns the innermost module that contains `file`. */
export const moduleOf = (file) =>
  names.filter((name) => file.startsWith(`src/${name}/`)).sort((a, b) => b.length - a.length)[0];
