const protobufSecret = /^k8s\0\n.\n.[\w./-]+\x12.Secret\x12/s;
/** Together, these indicate a Secret anywhere in JSON or YAML. */
const secretSigns = [/kind[\\"' ]{0,4}:[\\"' ]{0,8}Secret\b/, /\b(?:data|stringData)[\\"' ]{0,4}:/];

/** Returns true if a value is a Kubernetes Secret or contains one. Decode protobuf as UTF-8 for this. */
export const isKubernetesSecret = (text: string): boolean =>
  protobufSecret.test(text) || secretSigns.every((sign) => sign.test(text));
