import { createHash } from 'node:crypto'
import { isFenbuError, onAbort } from '../../platform/base/index.ts'
import {
  type EtcdEngine,
  type EtcdRange,
  etcdKey,
  etcdKeysBelow,
  etcdNameBelow,
  openEtcd,
} from '../../platform/engines/etcd/index.ts'
import type { EngineCallOptions } from '../../platform/engines/index.ts'
import { encodeInstance, type Instance, providerPath, providersPath, servicesPath } from '../core/index.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { LeaseStore, ReadChanges } from './lease-store.ts'

const TRANSIENT = /too many requests|lease not found|context canceled/

type KeyValue = NonNullable<EtcdRange['kvs']>[number]

export function openEtcdStore(url: string, options: ResolvedRegistryOptions): LeaseStore {
  return new EtcdStore(openEtcd(url, options.tls), options)
}

/** Records in etcd: `fenbu/services/<service>/providers/<instance id>`, each key with a lease of its own. */
class EtcdStore implements LeaseStore {
  readonly url: string
  readonly #engine: EtcdEngine
  readonly #root: string
  /** The server raises a lease time below its minimum, which is 2 s by default. */
  readonly #leaseSeconds: number

  constructor(engine: EtcdEngine, { root, sessionTimeoutMs }: ResolvedRegistryOptions) {
    this.url = engine.url
    this.#engine = engine
    this.#root = root
    this.#leaseSeconds = Math.ceil(sessionTimeoutMs / 1_000)
  }

  /** A linearizable read, which a member that is cut off from its cluster cannot answer. */
  async probe(call: EngineCallOptions): Promise<void> {
    await this.#range(etcdKey(`${servicesPath(this.#root).slice(1)}/`), call)
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    const lease = leaseOf(instance)
    if (!(await this.renew(instance, call)))
      await unless(
        /already exists/,
        this.#engine.call('lease/grant', { ID: lease, TTL: this.#leaseSeconds }, call),
      )
    await this.#engine.call(
      'kv/put',
      { ...this.#keyOf(instance), value: valueOfRecord(instance), lease },
      call,
    )
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    type Reply = { readonly result?: { readonly TTL?: string } }
    const { result } = await this.#engine.call<Reply>('lease/keepalive', { ID: leaseOf(instance) }, call)
    return Number(result?.TTL ?? 0) > 0
  }

  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    const [found] = (await this.#range(this.#keyOf(instance), call)).kvs ?? []
    return found?.value === valueOfRecord(instance) && found.lease === leaseOf(instance)
  }

  /** Revoking the lease deletes the key, and makes a delayed `put` fail. */
  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    await unless(/lease not found/, this.#engine.call('lease/revoke', { ID: leaseOf(instance) }, call))
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const directory = servicesPath(this.#root).slice(1)
    const { kvs = [] } = await this.#range({ ...etcdKeysBelow(directory), keys_only: true }, call)
    const names = kvs.flatMap(
      ({ key }) => /^([^/]+)\/providers\//.exec(etcdNameBelow(directory, key))?.[1] ?? [],
    )
    return [...new Set(names)]
  }

  /**
   * Asks only for the keys that were modified since the newest known one, including that one. If it comes back
   * unchanged, the history is the same, which it is not after a restore. Deletions show in the count.
   */
  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const directory = providersPath(this.#root, service).slice(1)
    const keys = etcdKeysBelow(directory)
    let newest: KeyValue | undefined
    let isWatching = false
    const read: ReadChanges = async (wantsAll, call) => {
      const since = wantsAll ? undefined : newest
      const request = { ...keys, ...(since && { min_mod_revision: since.mod_revision }) }
      const { header, kvs = [], count = 0 } = await this.#range(request, call)
      if (since && !kvs.some((found) => isSame(found, since))) return await read(true, call)
      if (!isWatching) onAbort(signal, this.#engine.watch(keys, BigInt(header.revision) + 1n, hint))
      isWatching = true
      newest = kvs.reduce<KeyValue | undefined>(newer, undefined)
      const records = kvs.map(
        ({ key, value = '' }) => [etcdNameBelow(directory, key), Buffer.from(value, 'base64')] as const,
      )
      return { complete: since === undefined, records: new Map(records), count: Number(count) }
    }
    return read
  }

  isTransient({ message }: Error): boolean {
    return TRANSIENT.test(message)
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  #range(request: object, call: EngineCallOptions): Promise<EtcdRange> {
    return this.#engine.call('kv/range', request, call)
  }

  #keyOf({ service, id }: Instance): object {
    return etcdKey(providerPath(this.#root, service, id).slice(1))
  }
}

/** The lease id follows from the instance id, so that a repeated grant creates no second lease. */
function leaseOf({ id }: Instance): string {
  return String((createHash('sha256').update(id).digest().readBigUInt64BE() >> 1n) | 1n)
}

function valueOfRecord(instance: Instance): string {
  return Buffer.from(encodeInstance(instance)).toString('base64')
}

function isSame(one: KeyValue, other: KeyValue): boolean {
  return one.key === other.key && one.mod_revision === other.mod_revision && one.value === other.value
}

function newer(one: KeyValue | undefined, other: KeyValue): KeyValue {
  return one && BigInt(one.mod_revision) > BigInt(other.mod_revision) ? one : other
}

/** Ignores the refusal that means that the request has had its effect already. */
async function unless(harmless: RegExp, reply: Promise<unknown>): Promise<void> {
  try {
    await reply
  } catch (error) {
    if (!isFenbuError(error, 'ENGINE_REFUSED') || !harmless.test(error.message)) throw error
  }
}
