// The one reader of JSON with comments and trailing commas, for documents, imports and the nodes' files.
// Start at `readJsonTree`, or at `visitJson` to build no tree. Each caller adds its own limits and messages.
export { explainJsonError } from './errors.ts';
export { type JsonMistake, type JsonNode, readJsonTree, visitJson } from './read.ts';
