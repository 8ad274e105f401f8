import { byId, type DecodedRecord, type decodeInstance, decodeName, type Instance } from '../core/index.ts'
import type { ListReader, ReaderEvents } from '../driver.ts'
import type { Changes, ReadChanges } from './lease-store.ts'

export type DecodeRecord = typeof decodeInstance

/** Keeps a copy of the records of one service, and applies the changes that the store reports. */
export class ChangeReader implements ListReader {
  readonly #service: string
  readonly #readChanges: ReadChanges
  readonly #decodeRecord: DecodeRecord
  readonly #events: ReaderEvents
  readonly #records = new Map<string, { readonly bytes: Uint8Array; readonly decoded: DecodedRecord }>()
  #isStale = true

  constructor(service: string, readChanges: ReadChanges, decodeRecord: DecodeRecord, events: ReaderEvents) {
    this.#service = service
    this.#readChanges = readChanges
    this.#decodeRecord = decodeRecord
    this.#events = events
  }

  async read(decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]> {
    const call = { signal, isLarge: true }
    const complete = this.#isStale || decisive
    this.#isStale = false
    const changes = await this.#readChanges(complete, call)
    this.#apply(changes)
    if (!changes.complete && changes.count !== this.#records.size)
      this.#apply(await this.#readChanges(true, call))
    return [...this.#records.values()]
      .flatMap(({ decoded }) => (decoded.type === 'instance' ? [decoded.instance] : []))
      .sort(byId)
  }

  disturbed(): void {
    this.#isStale = true
  }

  #apply({ complete, records }: Changes): void {
    if (complete) for (const name of this.#records.keys()) if (!records.has(name)) this.#records.delete(name)
    for (const [name, bytes] of records) {
      const known = this.#records.get(name)
      if (bytes === undefined) this.#records.delete(name)
      else if (known === undefined || Buffer.compare(known.bytes, bytes) !== 0)
        this.#records.set(name, { bytes, decoded: this.#decode(name, bytes) })
    }
  }

  #decode(name: string, bytes: Uint8Array): DecodedRecord {
    // No record has an empty id, so one under a name that is not encoded is in the wrong place.
    const decoded = this.#decodeRecord(bytes, { service: this.#service, id: decodeName(name) ?? '' })
    if (decoded.type === 'ignored') this.#events.ignored(decodeName(name) ?? name, decoded)
    return decoded
  }
}
