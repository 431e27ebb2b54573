import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import { envFile } from '../systemd/deployment.ts';
import type { Machine } from '../systemd/machine.ts';
import { release } from './site.ts';

const laterVersion = '99.0.0';
const repackAsLaterVersion = `
  dpkg-deb --raw-extract ${release.deb} /root/later
  sed -i 's/^Version: .*/Version: ${laterVersion}/' /root/later/DEBIAN/control
  sed -i 's/"version": ".*"/"version": "${laterVersion}"/' /root/later/opt/doozer/package.json
  dpkg-deb -Znone --build /root/later /root/later.deb`;

export async function testDeb(machine: Machine, reporter: Reporter): Promise<void> {
  const expectOutput = async (script: string, expected: string): Promise<void> => {
    const { stdout, stderr } = await machine.try(script);
    expect(stdout.trim() === expected, `"${script}" prints "${expected}" (${stdout}${stderr})`);
  };
  const configureAndStart = `
    printf 'DOOZERD_LISTEN=127.0.0.1:8046\\nDOOZERD_WEB=false\\n' >${envFile}
    systemctl enable --now doozerd`;
  const expectNode = async (version: string): Promise<void> => {
    const runsVersion = async () => (await machine.run('doozer status')).includes(version) || null;
    await until(`a healthy node of version ${version}`, 15_000, runsVersion, 500);
    await expectOutput('doozer get /colour', 'red');
  };

  await machine.run(`dpkg --install ${release.deb}`);
  await expectOutput('systemctl is-active doozerd', 'inactive');
  await expectOutput(`stat -c '%a %U' ${envFile}`, '600 root');
  await expectOutput('find /opt/doozer ! -user root -o -perm /022', '');
  await machine.run(configureAndStart);
  await until('a write', 15_000, () => machine.run('doozer put /colour red'), 500);
  await expectNode(release.version);

  await machine.run(`${repackAsLaterVersion}; dpkg --install /root/later.deb`);
  await expectNode(laterVersion);
  reporter.result('an upgrade of the package restarts the node with its settings and data');

  await machine.run('dpkg --remove doozer');
  await expectOutput('systemctl is-active doozerd', 'inactive');
  await expectOutput(`ls -d /opt/doozer /usr/bin/doozer* ${envFile}`, envFile);
  await machine.run('dpkg --purge doozer');
  await expectOutput("find /etc -name 'doozer*'", '');
  await machine.run(`dpkg --install ${release.deb}; ${configureAndStart}`);
  await expectNode(release.version);
  reporter.result('the data survives the removal and the purge of the package');
}
