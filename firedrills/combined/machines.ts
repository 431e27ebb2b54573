// The names of the machines, and of their groups, as a schedule uses them.
const servers = ['server1', 'server2', 'server3'];
const webs = ['web1', 'web2'];
const shops = ['shop1', 'shop2'];
const clients = ['client1', 'client2'];
const applications = ['gateway', ...webs, ...shops, ...clients];

export const groups = {
  servers,
  webs,
  shops,
  clients,
  applications,
  all: [...servers, 'replica', ...applications],
} as const;

/** Replaces the names of groups with those of their machines. */
export const expand = (names: readonly string[]): string[] =>
  names.flatMap((name) =>
    Object.hasOwn(groups, name) ? groups[name as keyof typeof groups] : name,
  );
