import { utf8 } from '../../../base/index.ts';
import { isKubernetesSecret, maskVersions, secretMask } from '../../../core/secrets/index.ts';
import { toText } from '../formats/format.ts';

type Body = Uint8Array | null;

/** Returns two versions of a file without their likely secrets. A binary one stays, because a diff shows only its size. */
export function maskBodies(path: string, before: Body, after: Body): [Body, Body] {
  const texts = [before, after].map((body) => (body && toText(body)) ?? '');
  const masked = texts.some(isKubernetesSecret)
    ? [secretMask, secretMask]
    : maskVersions(path, texts);
  const select = (body: Body, i: number): Body =>
    masked && texts[i] ? utf8(masked[i] ?? '') : body;
  return [select(before, 0), select(after, 1)];
}
