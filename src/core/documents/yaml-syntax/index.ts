// The one reader of YAML's syntax, for documents, imports, the nodes' files and the web view. Start at
// `readYaml`. Each caller adds its own limits and messages. It is a separate entry point, so that the
// library is loaded only with the first YAML text.
export { resolveAliases } from './aliases.ts';
export {
  isBlank,
  offsetOf,
  readKeyName,
  readYaml,
  readYamlInSteps,
  textScalars,
  typedScalars,
  yamlCauses,
} from './read.ts';
