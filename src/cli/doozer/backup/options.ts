export type BackupOptions = {
  readonly at?: string;
  readonly cluster?: string;
  readonly backupKey?: string;
  readonly yes?: boolean;
};
