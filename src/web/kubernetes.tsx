// Recognises Kubernetes objects, and decides how much of them the page shows.

import { Component, type ComponentChildren } from 'preact';
import { errorMessage } from '../base/index.ts';

/** The node tests previews and search results in the same way, in excerpts.ts. */
const protobufSecret = /^k8s\0\n.\n.[\w./-]+\x12.Secret\x12/s;
const secretSigns = [/kind[\\"' ]{0,4}:[\\"' ]{0,8}Secret\b/, /\b(?:data|stringData)[\\"' ]{0,4}:/];
/** An API server writes JSON without spaces. Manifests that people wrote are shown as they are. */
const storedJson = /^\{"(?:apiVersion":"[^"]*",|kind":"\w+","apiVersion":)/;

export function inspectBody(bytes: Uint8Array | null): {
  encoding: 'protobuf' | 'json' | null;
  hasSecret: boolean;
} {
  const text = bytes === null ? '' : new TextDecoder().decode(bytes);
  return {
    encoding: text.startsWith('k8s\0') ? 'protobuf' : storedJson.test(text) ? 'json' : null,
    hasSecret: protobufSecret.test(text) || secretSigns.every((sign) => sign.test(text)),
  };
}

/**
 * Returns versions of an object as YAML, or `null` if one is not an object or has a Secret that
 * cannot be masked. A missing version is an empty text.
 * @param versions Oldest first.
 */
async function formatVersions(versions: (Uint8Array | null)[], isMasked: boolean) {
  const encodings = versions.map((bytes) => inspectBody(bytes).encoding);
  if (versions.some((bytes, i) => bytes !== null && encodings[i] === null)) return null;
  const { decodeObject, formatObject, maskSecret } = await import(
    './on-demand/kubernetes-objects.ts'
  ).catch(() => {
    // A browser never retries a failed import.
    throw new Error('the decoder did not load; reload the page');
  });
  const objects = versions.map((bytes, i) => bytes && decodeObject(bytes, encodings[i] ?? 'json'));
  if (isMasked && objects.some((object) => object && object['kind'] !== 'Secret')) return null;
  return objects.map((object, i) =>
    object === null
      ? ''
      : formatObject(isMasked ? maskSecret(object, objects[i - 1] ?? null) : object),
  );
}

type DecodedValuesProps = {
  /** One or two versions of a value, oldest first. */
  readonly versions: (Uint8Array | null)[];
  /**
   * Renders them. The texts are `null` for anything but Kubernetes objects. While `isMasked`, it must
   * render nothing but those texts.
   */
  readonly show: (yamlTexts: string[] | null, isMasked: boolean) => ComponentChildren;
};

export class DecodedValues extends Component<DecodedValuesProps> {
  versions: (Uint8Array | null)[] = [];
  hasSecret = false;
  isRevealed = false;
  result: { isPending: boolean; texts: string[] | null; error: string } = {
    isPending: false,
    texts: null,
    error: '',
  };

  get isMasked() {
    return this.hasSecret && !this.isRevealed;
  }

  /** The previous texts stay on the page meanwhile, so that a live update keeps the scroll position. */
  async decode() {
    const facts = this.versions.map(inspectBody);
    this.hasSecret = facts.some(({ hasSecret }) => hasSecret);
    const isPending = facts.some(({ encoding }) => encoding !== null);
    const result = { isPending, texts: isPending ? this.result.texts : null, error: '' };
    this.result = result;
    if (!isPending) return;
    try {
      result.texts = await formatVersions(this.versions, this.isMasked);
    } catch (error) {
      result.texts = null;
      // The message of a JSON error quotes the input.
      const reason = this.isMasked ? '' : `: ${errorMessage(error)}`;
      result.error = `Cannot decode this Kubernetes object${reason}`;
    }
    result.isPending = false;
    this.forceUpdate();
  }

  toggle = () => {
    this.isRevealed = !this.isRevealed;
    void this.decode();
    this.forceUpdate();
  };

  render() {
    const { show, versions } = this.props;
    if (versions[0] !== this.versions[0] || versions[1] !== this.versions[1]) {
      this.versions = versions;
      void this.decode();
    }
    const {
      isMasked,
      result: { isPending, texts, error },
    } = this;
    const isShown = texts !== null || !(isPending || isMasked);
    return (
      <>
        {this.hasSecret && (
          <p class="secret">
            <span>The data of a Kubernetes Secret is {isMasked ? 'hidden' : 'visible'}.</span>
            <button type="button" onClick={this.toggle}>
              {isMasked ? 'Reveal' : 'Hide'}
            </button>
          </p>
        )}
        {error !== '' && <p class="message">{error}</p>}
        {isShown ? show(texts, isMasked) : isPending && <p class="dim">loading</p>}
      </>
    );
  }
}
