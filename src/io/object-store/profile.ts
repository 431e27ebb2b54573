// The settings of the profile in ~/.aws/config and ~/.aws/credentials.
import { getProfileName, parseKnownFiles } from '@smithy/core/config';

/** A setting that is indented below `s3 =` is named `s3.NAME`. */
export type AwsProfile = Readonly<Record<string, string | undefined>>;

/** Returns the selected profile, with the `services` section that it refers to. */
export async function readProfile(): Promise<AwsProfile> {
  // The library throws for a user without a home directory, as in some containers.
  const sections = await parseKnownFiles({ ignoreCache: true }).catch(() => null);
  const profile = sections?.[getProfileName({})];
  return { ...profile, ...sections?.[`services.${profile?.['services']}`] };
}
