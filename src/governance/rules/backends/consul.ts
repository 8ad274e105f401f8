import type { ConsulEngine } from '../../../platform/engines/consul/index.ts'
import { type EngineCallOptions, engineError } from '../../../platform/engines/index.ts'
import { type RulePaths, versionsOf } from '../rule-paths.ts'
import type { RuleBackend, StoredRules } from './rule-backend.ts'

interface TransactionReply {
  readonly Errors?: readonly { readonly What: string }[] | null
}

/**
 * Rules in Consul's key-value store, under the namespace and the znode paths. Reads are `consistent`: by default, a new leader
 * answers before it has applied its log.
 */
export function consulBackend(engine: ConsulEngine, paths: RulePaths, call: EngineCallOptions): RuleBackend {
  const keyOf = (path: string): string => (engine.namespace ? engine.namespace + path : path.slice(1))
  const [current, history] = [keyOf(paths.current), `${keyOf(paths.history)}/`]
  const get = async (key: string, signal?: AbortSignal): Promise<StoredRules | undefined> => {
    type Entries = readonly { readonly Value: string | null; readonly ModifyIndex: number }[]
    const [found] =
      (await engine.get<Entries>(`kv/${key}?consistent`, { ...call, ...(signal && { signal }) })).body ?? []
    return found && { data: Buffer.from(found.Value ?? '', 'base64'), revision: String(found.ModifyIndex) }
  }
  let isWatching = false
  return {
    location: `${engine.url} at ${current}`,
    current: (signal) => get(current, signal),
    async versions() {
      const { body: keys = [] } = await engine.get<readonly string[]>(`kv/${history}?keys&consistent`, call)
      return versionsOf(keys.map((key) => key.slice(history.length)))
    },
    read: async (version) => (await get(keyOf(paths.version(version))))?.data,
    async replace({ before, version, data, expired }) {
      const Value = Buffer.from(data).toString('base64')
      const operations = [
        { Verb: 'cas', Key: current, Value, Index: Number(before?.revision ?? 0) },
        { Verb: 'set', Key: keyOf(paths.version(version)), Value },
        ...expired.map((old) => ({ Verb: 'delete', Key: keyOf(paths.version(old)) })),
      ].map((KV) => ({ KV }))
      const { status, body } = await engine.put<TransactionReply>('txn', operations, call)
      if (status === 200) return true
      // A missing permission is reported in the same way as a failed comparison.
      const why = body?.Errors?.[0]?.What ?? `HTTP status ${status}`
      if (why.includes('index is stale')) return false
      const advice = why.includes('Permission denied') ? '; the token needs key:write' : ''
      throw engineError('ENGINE_REFUSED', `${engine.url} refuses to write ${current}: ${why}${advice}`)
    },
    async watch(listener) {
      if (!isWatching) engine.watch(`kv/${current}?keys`, listener)
      isWatching = true
    },
    close: () => engine.close(),
  }
}
