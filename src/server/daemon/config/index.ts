// The options of a node, defined and validated once for `doozerd` and `startNode`. Start at `nodeOptions`.
// This directory has a separate entry point so that callers can validate options without loading the server:
// it must import only types from the server's modules.
export { type NodeConfig, resolveConfig } from './resolve.ts';
export type { NumberSpec, OptionSpec } from './spec.ts';
export {
  nodeOptions,
  type OptionName,
  type OptionValues,
  optionEntries,
  sharedOptionEntries,
} from './table.ts';
export { type EndpointUrl, formatEndpointUrl, parseEndpointUrl } from './urls.ts';
export type { OptionFrontEnd } from './validate.ts';
