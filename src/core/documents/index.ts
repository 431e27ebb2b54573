// Reads configuration documents, which are files of JSON with comments, YAML or TOML. Start at
// `parseDocument`. Each format's library is loaded on first use. No error quotes a value, because it
// may be a secret.
export {
  compareDocuments,
  type Difference,
  formatDifferenceAsJson,
  formatDifferences,
  listDifferences,
  outlineDifferences,
  summariseDifferences,
} from './differences.ts';
export { decodeDocument, documentEndings, formatOfDocument, parseDocument } from './document.ts';
export { DocumentError } from './document-error.ts';
export { getKeyNote } from './key-notes.ts';
export { findSecretSettings, maskMessages } from './secret-settings.ts';
export {
  copySettings,
  type DocumentFormat,
  formatSettingName,
  formatSettingValue,
  isCollection,
  isDate,
  isMapping,
  listChildren,
  type Mapping,
  type SettingKey,
} from './settings.ts';
