// Recognises likely secrets, so that the web view keeps them off the screen until the user asks.
// Start at `maskSecrets`. The rule is a guess and no access control. Any client may write the text,
// so every search takes linear time.
export { isKubernetesSecret } from './kubernetes.ts';
export { maskSecrets, maskVersions, secretMask } from './mask.ts';
