const word = '[A-Za-z0-9_=-][A-Za-z0-9._=-]*';
const pattern = new RegExp(`^${word}(?:/${word})*$`);

/** Whether doozer may have given this name; a folder or bucket can hold what others put there. */
export const isObjectName = (name: string): boolean => pattern.test(name);
