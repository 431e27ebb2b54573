/** Returns true under Node's `--permission`, which denies fsync whatever else it allows. */
export const hasPermissionModel = (): boolean => 'permission' in process;
