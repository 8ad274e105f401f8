import {
  type EtcdEngine,
  type EtcdRange,
  etcdKey,
  etcdKeysBelow,
  etcdNameBelow,
} from '../../../platform/engines/etcd/index.ts'
import type { EngineCallOptions } from '../../../platform/engines/index.ts'
import { type RulePaths, versionsOf } from '../rule-paths.ts'
import type { RuleBackend } from './rule-backend.ts'

/** Rules in etcd, under the znode paths without their first slash. */
export function etcdBackend(engine: EtcdEngine, paths: RulePaths, call: EngineCallOptions): RuleBackend {
  const keyOf = (path: string): { readonly key: string } => etcdKey(path.slice(1))
  const range = (request: object, signal?: AbortSignal): Promise<EtcdRange> =>
    engine.call('kv/range', request, { ...call, ...(signal && { signal }) })
  const [current, history] = [keyOf(paths.current), paths.history.slice(1)]
  let isWatching = false
  return {
    location: `${engine.url} at ${paths.current.slice(1)}`,
    async current(signal) {
      const [found] = (await range(current, signal)).kvs ?? []
      return found && { data: Buffer.from(found.value ?? '', 'base64'), revision: found.mod_revision }
    },
    async versions() {
      const { kvs = [] } = await range({ ...etcdKeysBelow(history), keys_only: true })
      return versionsOf(kvs.map(({ key }) => etcdNameBelow(history, key)))
    },
    async read(version) {
      const [found] = (await range(keyOf(paths.version(version)))).kvs ?? []
      return found && Buffer.from(found.value ?? '', 'base64')
    },
    async replace({ before, version, data, expired }) {
      const value = Buffer.from(data).toString('base64')
      const request = {
        compare: [{ ...current, target: 'MOD', result: 'EQUAL', mod_revision: before?.revision ?? '0' }],
        success: [
          ...[current, keyOf(paths.version(version))].map((key) => ({ request_put: { ...key, value } })),
          ...expired.map((old) => ({ request_delete_range: keyOf(paths.version(old)) })),
        ],
      }
      return (await engine.call<{ readonly succeeded?: boolean }>('kv/txn', request, call)).succeeded === true
    },
    async watch(listener, signal) {
      if (isWatching) return
      const { header } = await range({ ...current, count_only: true }, signal)
      engine.watch(current, BigInt(header.revision) + 1n, listener)
      isWatching = true
    },
    close: () => engine.close(),
  }
}
