// Recognises likely secrets, so that the web view, diffs, logs and errors do not show them by accident.
// Start at `maskSecrets`. The rule is a guess and no access control. Any client may write the text,
// so every search takes linear time.

export { type Excerpt, previewBody, searchBody } from './excerpts.ts';
export { isKubernetesSecret } from './kubernetes.ts';
export {
  createLineMasker,
  findSecrets,
  type LineMasker,
  maskSecrets,
  maskSecretsInMessage,
  maskSecretsInReason,
  maskVersions,
  secretMask,
  splitLines,
} from './mask.ts';
export { maskSecretsInUrl } from './url.ts';
