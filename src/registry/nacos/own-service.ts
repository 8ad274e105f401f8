import { abortable, sleep } from '../../platform/base/index.ts'
import {
  deregisterInstance,
  type ListedInstance,
  type NacosInstance,
  type NacosSession,
  queryInstances,
  registerInstances,
} from '../../platform/engines/nacos/index.ts'
import { type Address, formatAddress, nodeTimers } from '../../platform/host/index.ts'
import type { Instance } from '../core/index.ts'
import type { NacosLayout, OwnAtAddress } from './layout.ts'

/**
 * Longest wait for a write to appear in the server's lists, in ms. That takes about 600 ms. It never happens while an operator
 * has disabled the address, and a provider must start and stop then too, within the default `changeTimeoutMs`.
 */
const APPEARS_MS_MAX = 2_000
const POLL_MS = 100

/**
 * The instances that one session has registered under one name. Nacos replaces them all with each write, so the writes
 * run one at a time, and each sends what is wanted when it starts.
 */
export class OwnService {
  readonly #session: NacosSession
  readonly #layout: NacosLayout
  readonly #name: string
  readonly #wanted: () => readonly Instance[]
  /** The instances of the last acknowledged write, by address. Undefined while its outcome is unknown. */
  #written: ReadonlyMap<string, NacosInstance> | undefined = new Map()
  /** The addresses that may be registered. */
  readonly #addresses = new Map<string, Address>()
  #writing: Promise<unknown> = Promise.resolve()

  constructor(session: NacosSession, layout: NacosLayout, name: string, wanted: () => readonly Instance[]) {
    this.#session = session
    this.#layout = layout
    this.#name = name
    this.#wanted = wanted
  }

  /** True if it has nothing registered, and nothing to register. */
  get isEmpty(): boolean {
    return this.#written?.size === 0 && this.#wanted().length === 0
  }

  /** Writes the wanted instances, unless the server has them already. */
  update(signal: AbortSignal): Promise<void> {
    const writing = this.#writing.then(() => this.#write())
    // The caller handles the error.
    this.#writing = writing.catch(() => {})
    return abortable(writing, signal)
  }

  /** Writes the instances again if the server does not list the one at this address. */
  async verify(address: Address, signal: AbortSignal): Promise<boolean> {
    const key = formatAddress(address)
    if (!this.#written?.has(key) || (await this.#listedAt(key, signal)).length > 0) return true

    this.#written = undefined
    await this.update(signal)
    return await this.appears(address, signal)
  }

  /** Waits until the server lists what was written for this address. Returns false if that takes too long. */
  async appears(address: Address, signal: AbortSignal): Promise<boolean> {
    const key = formatAddress(address)
    const endMs = performance.now() + APPEARS_MS_MAX
    for (;;) {
      const listed = await this.#listedAt(key, signal)
      const written = this.#written?.get(key)
      const isListed = written ? listed.some((one) => shows(one, written)) : listed.length === 0
      if (isListed && this.#written !== undefined) return true
      if (performance.now() >= endMs) return false
      await sleep(nodeTimers, POLL_MS, signal)
    }
  }

  async #listedAt(key: string, signal: AbortSignal): Promise<readonly ListedInstance[]> {
    const listed = await queryInstances(this.#session, this.#name, { signal })
    return listed.filter((one) => formatAddress(one) === key)
  }

  async #write(): Promise<void> {
    const described = new Map<string, NacosInstance>()
    const changed: OwnAtAddress[] = []
    for (const [key, own] of byAddress(this.#wanted())) {
      const instance = this.#layout.describe(this.#name, own)
      if (instance === undefined) continue
      described.set(key, instance)
      if (JSON.stringify(instance) !== JSON.stringify(this.#written?.get(key))) changed.push(own)
    }
    if (changed.length === 0 && described.size === this.#written?.size) return

    for (const own of changed) await this.#layout.prepare?.(this.#name, own, this.#session)
    try {
      await this.#replaceWith(described)
      this.#written = described
    } catch (error) {
      this.#written = undefined
      throw error
    }
  }

  async #replaceWith(described: ReadonlyMap<string, NacosInstance>): Promise<void> {
    for (const [key, { host, port }] of described) this.#addresses.set(key, { host, port })
    const [first, ...others] = described.values()
    if (first !== undefined) return await registerInstances(this.#session, this.#name, [first, ...others])

    const addresses = [...this.#addresses.values()]
    await Promise.all(addresses.map((address) => deregisterInstance(this.#session, this.#name, address)))
    this.#addresses.clear()
  }
}

function byAddress(instances: readonly Instance[]): ReadonlyMap<string, OwnAtAddress> {
  const groups = new Map<string, OwnAtAddress>()
  for (const instance of instances) {
    const earlier = groups.get(formatAddress(instance))
    groups.set(formatAddress(instance), earlier ? [...earlier, instance] : [instance])
  }
  return groups
}

/** An operator may have changed the weight, and added metadata. */
function shows(listed: ListedInstance, { instanceId, metadata }: NacosInstance): boolean {
  if (instanceId !== undefined && listed.instanceId === instanceId) return true
  return Object.entries(metadata).every(([key, value]) => listed.metadata[key] === value)
}
