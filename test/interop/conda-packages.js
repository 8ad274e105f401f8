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
  'rabbitmq-server': '4.2.5',
  'valkey-server': '9.1.0',
}

/** Returns the directory of a conda-forge package, which micromamba installs on first use. */
export function condaPrefix(name) {
  const prefix = join(homedir(), '.cache', 'fenbu-engines', `${name}-${VERSIONS[name]}`)
  if (!existsSync(join(prefix, 'bin'))) {
    const args = ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge']
    execFileSync('micromamba', [...args, `${name}=${VERSIONS[name]}`], { stdio: 'pipe', encoding: 'utf8' })
  }
  return prefix
}
