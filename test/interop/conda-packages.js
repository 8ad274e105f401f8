// Plain JavaScript, because `.ci/install-engines` loads it before anything is built.
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'

/** Programs that Debian lacks, or has only in an older version, with the versions that the tests use. */
const VERSIONS = {
  actionlint: '1.7.12',
  celery: '5.5.3',
  consul: '1.7.3',
  'kubernetes-server': '1.34.3',
  'mysql-server': '9.6.0',
  python: '3.12.11',
  'rabbitmq-server': '4.2.5',
  'valkey-server': '9.1.0',
}

/** The long-term support release of MySQL, on which the failover tests run. */
export const MYSQL_LTS_VERSION = '8.4.2'

/** Returns the directory of a conda-forge package, which micromamba installs on first use. */
export function condaPrefix(name, version = VERSIONS[name]) {
  const prefix = join(homedir(), '.cache', 'fenbu-engines', `${name}-${version}`)
  if (!existsSync(join(prefix, 'bin'))) {
    const args = ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge']
    execFileSync('micromamba', [...args, `${name}=${version}`], { stdio: 'pipe', encoding: 'utf8' })
  }
  return prefix
}
