import { onAbort, type Timer } from '../../platform/base/index.ts'
import type { EngineCallOptions } from '../../platform/engines/index.ts'
import {
  onAnyShard,
  openRedis,
  type RedisEngine,
  type RedisScript,
} from '../../platform/engines/redis/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { decodeName, encodeInstance, encodeName, type Instance } from '../core/index.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { LeaseStore, ReadChanges } from './lease-store.ts'
import {
  ADD_NAME,
  COUNT,
  GET,
  HAS_NAME,
  NAMES,
  PROBE,
  PUT,
  READ,
  REMOVE,
  REMOVE_NAME,
  RENEW,
} from './redis-scripts.ts'

/** Replies of a server that is starting, busy with a script, or in a failover or a slot migration. */
const TRANSIENT =
  /\b(?:LOADING|BUSY|READONLY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|NOREPLICAS)\b|max number of clients/

/** Services that a listing checks at a time. */
const PAGE_SERVICES = 200

type ReadReply = [complete: number, last: string, count: number, dueMs: number, ...records: (string | null)[]]

export async function openRedisStore(url: string, options: ResolvedRegistryOptions): Promise<LeaseStore> {
  return new RedisStore(await openRedis(url, options.tls), options)
}

/** Records in Redis, with their deadlines in a sorted set; the layout is in `redis-scripts.ts`. No command scans keys. */
class RedisStore implements LeaseStore {
  readonly url: string
  readonly #engine: RedisEngine
  readonly #prefix: string
  readonly #names: readonly string[]
  readonly #leaseMs: string

  constructor(engine: RedisEngine, { root, sessionTimeoutMs }: ResolvedRegistryOptions) {
    this.url = engine.url
    this.#engine = engine
    this.#prefix = `${root}:registry`
    this.#names = [`${this.#prefix}:services`]
    this.#leaseMs = String(sessionTimeoutMs)
  }

  async probe(call: EngineCallOptions): Promise<void> {
    await onAnyShard(this.#engine, this.#names[0]!, (key) => this.#engine.run(PROBE, [key], [], call))
  }

  async put(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#engine.run(ADD_NAME, this.#names, [encodeName(instance.service)], call)
    await this.#run(PUT, instance, [this.#leaseMs, textOf(instance)], call)
    // Again, because `#forgetIfEmpty` in another process may have removed the name before the record was there.
    await this.#engine.run(ADD_NAME, this.#names, [encodeName(instance.service)], call)
  }

  async renew(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    return (await this.#run(RENEW, instance, [this.#leaseMs], call)) === 1
  }

  async isStored(instance: Instance, call: EngineCallOptions): Promise<boolean> {
    if ((await this.#run(GET, instance, [], call)) !== textOf(instance)) return false
    return (await this.#engine.run(HAS_NAME, this.#names, [encodeName(instance.service)], call)) === 1
  }

  async remove(instance: Instance, call: EngineCallOptions): Promise<void> {
    await this.#run(REMOVE, instance, [], call)
    await this.#forgetIfEmpty(instance.service, call)
  }

  async services(call: EngineCallOptions): Promise<readonly string[]> {
    const stored = (await this.#engine.run(NAMES, this.#names, [], call)) as string[]
    const services = stored.flatMap((name) => decodeName(name) ?? [])
    const provided: string[] = []
    for (let at = 0; at < services.length; at += PAGE_SERVICES) {
      const page = services.slice(at, at + PAGE_SERVICES)
      const isGone = await Promise.all(page.map((service) => this.#forgetIfEmpty(service, call)))
      provided.push(...page.filter((_, index) => !isGone[index]))
    }
    return provided.map(encodeName)
  }

  /**
   * Removes the name of a service without instances, and returns true if it did. The set of names is in another cluster
   * slot than the instances, so this is not atomic: it counts again afterwards.
   */
  async #forgetIfEmpty(service: string, call: EngineCallOptions): Promise<boolean> {
    const isEmpty = async () => (await this.#engine.run(COUNT, this.#keysOf(service), [], call)) === 0
    if (!(await isEmpty())) return false
    await this.#engine.run(REMOVE_NAME, this.#names, [encodeName(service)], call)
    if (await isEmpty()) return true
    await this.#engine.run(ADD_NAME, this.#names, [encodeName(service)], call)
    return false
  }

  follow(service: string, hint: () => void, signal: AbortSignal): ReadChanges {
    const keys = this.#keysOf(service)
    let isSubscribed = false
    let cursor = ''
    let timer: Timer | undefined
    onAbort(signal, () => timer?.cancel())
    return async (wantsAll, call) => {
      if (!isSubscribed) {
        onAbort(signal, await this.#engine.subscribe(keys[2]!, hint))
        isSubscribed = true
      }
      const reply = await this.#engine.run(READ, keys, [wantsAll ? '' : cursor], call)
      const [complete, last, count, dueMs, ...pairs] = reply as ReadReply
      cursor = last
      // Redis announces nothing when a deadline passes: the next read removes the instance.
      timer?.cancel()
      if (dueMs >= 0 && !signal.aborted) timer = nodeTimers.after(dueMs + 1, hint)
      const records = new Map<string, Uint8Array | undefined>()
      for (let at = 0; at < pairs.length; at += 2) {
        const text = pairs[at + 1]
        records.set(pairs[at]!, typeof text === 'string' ? Buffer.from(text) : undefined)
      }
      return { complete: complete === 1, records, count }
    }
  }

  isTransient({ message }: Error): boolean {
    return TRANSIENT.test(message)
  }

  close(): Promise<void> {
    return this.#engine.close()
  }

  #run(
    script: RedisScript,
    { service, id }: Instance,
    args: readonly string[],
    call: EngineCallOptions,
  ): Promise<unknown> {
    return this.#engine.run(script, this.#keysOf(service), [encodeName(id), ...args], call)
  }

  /** The encoded name has no braces, so it is the whole hash tag. */
  #keysOf(service: string): readonly string[] {
    return ['deadlines', 'records', 'changes'].map(
      (part) => `${this.#prefix}:{${encodeName(service)}}:${part}`,
    )
  }
}

function textOf(instance: Instance): string {
  return new TextDecoder().decode(encodeInstance(instance))
}
