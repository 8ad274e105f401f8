import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import {
  byId,
  type DecodedRecord,
  decodeInstance,
  decodeName,
  type Instance,
  ListGuard,
  type ListGuardOutput,
  type ListSource,
  providersPath,
  retryDelayMs,
} from '../core/index.ts'
import { registryError } from '../errors.ts'
import { Repeater } from '../repeater.ts'
import { ServiceList } from '../service-list.ts'
import type { RegistryContext } from './registry-context.ts'
import { isRefusal, unlessMissing } from './tree-errors.ts'

/** Concurrent record reads. */
const READS_IN_FLIGHT_MAX = 256
/**
 * Up to this many children are watched unconditionally. Beyond it, only valid instances are: any client can add znodes,
 * and a server disconnects a client with too many watches.
 */
const WATCHED_UNSEEN_MAX = 1_000

/**
 * Maintains the instance list of one service. A watch event triggers a read of all child names and of the new or
 * changed records. Bursts of events are coalesced (`coalesceMs`), and the names are also read every `verifyMs`.
 */
export class ServiceSubscription {
  readonly list: ServiceList
  readonly #service: string
  readonly #context: RegistryContext
  readonly #path: string
  readonly #repeater: Repeater
  readonly #guard: ListGuard
  readonly #guardOutput: ListGuardOutput
  readonly #published: (instances: readonly Instance[], source: ListSource) => void
  readonly #records = new Map<string, DecodedRecord>()
  /** Names whose record has changed since its last read. */
  readonly #stale = new Set<string>()
  /** Cancels the read in flight on close, since it may wait for an unreachable registry. */
  readonly #end = new AbortController()
  #readAgainAtMs: number | undefined
  #attempt = 0

  constructor(
    context: RegistryContext,
    service: string,
    published: (instances: readonly Instance[], source: ListSource) => void,
  ) {
    this.list = new ServiceList(service)
    this.#service = service
    this.#context = context
    this.#path = providersPath(context.options.root, service)
    this.#published = published
    this.#guard = new ListGuard(context.options)
    this.#guardOutput = {
      publish: (instances, source) => this.#publish(instances, source),
      readAgainAt: (ms) => {
        this.#readAgainAtMs = ms
      },
    }
    setMaxListeners(READS_IN_FLIGHT_MAX, this.#end.signal)
    this.#repeater = new Repeater(() => this.#check(), context.options.coalesceMs)
    if (context.client.state === 'connected') this.connected()
    this.#repeater.kick()
  }

  /** Falls back to a cached list, because the registry has not answered. */
  useCached(instances: readonly Instance[]): void {
    this.#guard.step({ type: 'cached', instances }, this.#guardOutput)
  }

  connected(): void {
    this.#guard.step({ type: 'connected', nowMs: performance.now() }, this.#guardOutput)
    // Changes made meanwhile fire the watches; after a new session everything is read again.
    this.#repeater.kick()
  }

  disturbed(): void {
    this.#guard.step({ type: 'disturbed', nowMs: performance.now() }, this.#guardOutput)
    this.#readAgainAtMs = undefined
    for (const [name, { type }] of this.#records) if (type === 'instance') this.#stale.add(name)
  }

  async close(): Promise<void> {
    this.list.close()
    this.#end.abort()
    await this.#repeater.stop()
    this.#context.recovered(this)
  }

  async #check(): Promise<number> {
    const begunMs = performance.now()
    try {
      const instances = await this.#read(begunMs)
      this.#attempt = 0
      this.#context.recovered(this)
      if (this.#decides(begunMs)) this.#readAgainAtMs = undefined
      this.#guard.step({ type: 'listed', begunMs, nowMs: performance.now(), instances }, this.#guardOutput)
      return this.#nextReadDelayMs()
    } catch (error) {
      this.#failed(error)
      return retryDelayMs(this.#attempt++, randomBytes(4).readUInt32BE())
    }
  }

  /** True if a read that begins at this time confirms a suspicious list. */
  #decides(begunMs: number): boolean {
    return this.#readAgainAtMs !== undefined && begunMs >= this.#readAgainAtMs
  }

  /** If the confirming read ran slightly early, as timers can, it is scheduled again. */
  #nextReadDelayMs(): number {
    const { verifyMs } = this.#context.options
    if (this.#readAgainAtMs === undefined) return verifyMs
    return Math.min(verifyMs, Math.max(0, this.#readAgainAtMs - performance.now()))
  }

  #publish(instances: readonly Instance[], source: ListSource): void {
    this.list.publish(instances, source)
    this.#published(instances, source)
  }

  #failed(cause: unknown): void {
    this.#context.report(this, cause)
    if (isRefusal(cause))
      this.list.fail(
        registryError(
          'REGISTRY_REFUSED',
          `${this.#context.url} refuses to list ${this.#service} at ${this.#path}`,
          { cause },
        ),
      )
  }

  async #read(begunMs: number): Promise<readonly Instance[]> {
    // A lagging server must not confirm a loss.
    if (this.#decides(begunMs)) await this.#context.client.sync(this.#path, { signal: this.#end.signal })
    const names = await this.#names()
    for (const name of [...this.#records.keys()]) if (!names.has(name)) this.#forget(name)
    const unread = [...names].filter((name) => this.#stale.has(name) || !this.#records.has(name))
    const readBeforeWatch = names.size > WATCHED_UNSEEN_MAX
    for (let at = 0; at < unread.length; at += READS_IN_FLIGHT_MAX) {
      const next = unread.slice(at, at + READS_IN_FLIGHT_MAX)
      await allDone(next.map((name) => this.#readRecord(name, readBeforeWatch)))
    }
    return this.#instances()
  }

  async #names(): Promise<ReadonlySet<string>> {
    const { client } = this.#context
    const options = { watch: this.#onFolder, signal: this.#end.signal }
    for (;;) {
      const found = await unlessMissing(client.children(this.#path, options))
      if (found !== undefined) return new Set(found.children)
      // The service has never had a provider; the watch fires when the first one registers.
      if ((await client.exists(this.#path, options)) === undefined) return new Set()
    }
  }

  async #readRecord(name: string, readBeforeWatch: boolean): Promise<void> {
    // Cleared before the read, because the event of a later change may arrive together with the reply.
    this.#stale.delete(name)
    try {
      let record = await this.#fetch(name, !readBeforeWatch)
      if (readBeforeWatch && record?.type === 'instance') record = await this.#fetch(name, true)
      if (record === undefined) this.#records.delete(name)
      else this.#take(name, record)
    } catch (error) {
      this.#stale.add(name)
      throw error
    }
  }

  async #fetch(name: string, isWatched: boolean): Promise<DecodedRecord | undefined> {
    const node = await unlessMissing(
      this.#context.client.get(`${this.#path}/${name}`, {
        ...(isWatched && { watch: this.#onRecord }),
        signal: this.#end.signal,
      }),
    )
    return node && this.#decode(name, node.data)
  }

  #decode(name: string, data: Uint8Array): DecodedRecord {
    const id = decodeName(name)
    if (id === undefined) return { type: 'ignored', reason: 'wrong-place', detail: 'the name is not encoded' }
    return decodeInstance(data, { service: this.#service, id })
  }

  #take(name: string, record: DecodedRecord): void {
    this.#records.set(name, record)
    if (record.type === 'ignored') this.#context.ignored[record.reason]++
  }

  #forget(name: string): void {
    this.#records.delete(name)
    this.#stale.delete(name)
  }

  #instances(): readonly Instance[] {
    return [...this.#records.values()]
      .flatMap((record) => (record.type === 'instance' ? [record.instance] : []))
      .sort(byId)
  }

  readonly #onFolder = (): void => this.#repeater.kick()

  /** One listener for all records; the event's path identifies the record. */
  readonly #onRecord = (event: { readonly path: string }): void => {
    this.#stale.add(event.path.slice(this.#path.length + 1))
    this.#repeater.kick()
  }
}

/** Waits for all reads even if one fails, so that a late reply cannot overwrite the result of a later read. */
async function allDone(readings: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(readings)).find((one) => one.status === 'rejected')
  if (failed) throw failed.reason
}
