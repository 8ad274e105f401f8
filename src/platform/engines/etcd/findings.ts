import { isFenbuError } from '../../base/index.ts'
import type { EngineCallOptions } from '../engine.ts'
import type { Finding } from '../finding.ts'
import type { EtcdEngine } from './etcd.ts'
import { etcdKey, etcdKeysBelow } from './keys.ts'

const DIRECTORIES = [
  { directory: 'fenbu', modules: 'locks, ids, the registry and rules' },
  { directory: '/fenbu', modules: 'data sets' },
] as const

/** Finds the prefixes that the user may not read and write. They are only advice: an application may use other modules. */
export async function etcdRightsFindings(
  engine: EtcdEngine,
  options: EngineCallOptions,
): Promise<readonly Finding[]> {
  const findings: Finding[] = []
  for (const { directory, modules } of DIRECTORIES) {
    // etcd checks the permissions of a branch that it does not take, and no key has a negative version.
    const key = etcdKey(`${directory}/doctor`)
    const compare = [{ ...key, target: 'VERSION', result: 'LESS', version: '0' }]
    const success = [{ request_range: etcdKeysBelow(directory) }, { request_put: key }]
    try {
      await engine.call('kv/txn', { compare, success }, options)
    } catch (error) {
      if (!isFenbuError(error, 'ENGINE_REFUSED') || !error.message.includes('permission denied')) throw error
      findings.push({
        severity: 'advice',
        what: `the user may not read and write ${directory}/, which ${modules} need`,
        todo: `run "etcdctl role grant-permission ROLE --prefix readwrite ${directory}/", with the URL's namespace and a slash before the prefix`,
      })
    }
  }
  return findings
}
