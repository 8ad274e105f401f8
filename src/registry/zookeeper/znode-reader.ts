import { setMaxListeners } from 'node:events'
import type { CoordinationClient } from '../../coordination/shared.ts'
import { onAbort, TIMER_MS_MAX } from '../../platform/base/index.ts'
import { allDone } from '../all-done.ts'
import { byId, type DecodedRecord, decodeInstance, decodeName, type Instance } from '../core/index.ts'
import type { ListReader, ReaderEvents } from '../driver.ts'
import { unlessMissing } from './tree-errors.ts'

/** Concurrent record reads. */
const READS_IN_FLIGHT_MAX = 256
/**
 * Up to this many children are watched unconditionally. Beyond it, only valid instances are: any client can add znodes,
 * and a server disconnects a client with too many watches.
 */
const WATCHED_UNSEEN_MAX = 1_000

/** Reads the names of all providers of a service, and the records that are new or whose watch has fired. */
export class ZnodeReader implements ListReader {
  readonly #client: CoordinationClient
  readonly #service: string
  readonly #path: string
  readonly #events: ReaderEvents
  readonly #records = new Map<string, DecodedRecord>()
  /** Names whose record has changed since its last read. */
  readonly #stale = new Set<string>()

  constructor(client: CoordinationClient, service: string, path: string, events: ReaderEvents) {
    this.#client = client
    this.#service = service
    this.#path = path
    this.#events = events
    onAbort(events.signal, () => {
      client.removeWatchListener?.(this.#onFolder)
      client.removeWatchListener?.(this.#onRecord)
    })
  }

  async read(decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]> {
    setMaxListeners(READS_IN_FLIGHT_MAX, signal)
    // A lagging server must not confirm a loss.
    if (decisive) await this.#client.sync(this.#path, { signal })
    const names = await this.#names(signal)
    for (const name of [...this.#records.keys()]) if (!names.has(name)) this.#forget(name)
    const unread = [...names].filter((name) => this.#stale.has(name) || !this.#records.has(name))
    const readBeforeWatch = names.size > WATCHED_UNSEEN_MAX
    for (let at = 0; at < unread.length; at += READS_IN_FLIGHT_MAX) {
      const next = unread.slice(at, at + READS_IN_FLIGHT_MAX)
      // Waits for all reads even if one fails, so that a late reply cannot overwrite the result of a later read.
      await allDone(next.map((name) => this.#readRecord(name, readBeforeWatch, signal)))
    }
    return this.#instances()
  }

  disturbed(): void {
    for (const [name, { type }] of this.#records) if (type === 'instance') this.#stale.add(name)
  }

  async #names(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const client = this.#client
    const options = { watch: this.#onFolder, signal }
    for (;;) {
      const found = await unlessMissing(client.children(this.#path, options))
      if (found !== undefined) return new Set(found.children)
      // The service has no provider; the watch fires when one registers.
      if ((await client.exists(this.#path, options)) === undefined) return new Set()
    }
  }

  async #readRecord(name: string, readBeforeWatch: boolean, signal: AbortSignal): Promise<void> {
    // Cleared before the read, because the event of a later change may arrive together with the reply.
    this.#stale.delete(name)
    try {
      let record = await this.#fetch(name, !readBeforeWatch, signal)
      if (readBeforeWatch && record?.type === 'instance') record = await this.#fetch(name, true, signal)
      if (record === undefined) this.#records.delete(name)
      else this.#take(name, record)
    } catch (error) {
      this.#stale.add(name)
      throw error
    }
  }

  async #fetch(name: string, isWatched: boolean, signal: AbortSignal): Promise<DecodedRecord | undefined> {
    const node = await unlessMissing(
      this.#client.get(`${this.#path}/${name}`, {
        ...(isWatched && { watch: this.#onRecord }),
        // A reply waits behind those of the other records. The signal bounds the whole read.
        timeoutMs: TIMER_MS_MAX,
        signal,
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
    if (record.type === 'ignored') this.#events.ignored(name, record)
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

  readonly #onFolder = (): void => this.#events.changed()

  /** One listener for all records; the event's path identifies the record. */
  readonly #onRecord = (event: { readonly path: string }): void => {
    this.#stale.add(event.path.slice(this.#path.length + 1))
    this.#events.changed()
  }
}
