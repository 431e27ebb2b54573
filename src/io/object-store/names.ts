const segment = '[A-Za-z0-9_=-][A-Za-z0-9._=-]*';
const pattern = new RegExp(`^${segment}(?:/${segment})*$`);

/**
 * Returns true if doozer could have created this name. A directory or bucket may also contain
 * unrelated files.
 */
export const isObjectName = (name: string): boolean => pattern.test(name);
