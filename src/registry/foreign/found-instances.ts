import { byId, type IgnoredRecord, type Instance, readForeignInstance } from '../core/index.ts'
import type { ReaderEvents } from '../driver.ts'

/** Turns what a layout has found into the list of one service, and reports each unusable record once. */
export class FoundInstances {
  readonly #events: ReaderEvents
  /** The names of the records that the last read ignored. */
  #ignored = new Set<string>()

  constructor(events: ReaderEvents) {
    this.#events = events
  }

  /** Keeps the first valid instance of each id. `skipped` has the records that the layout itself could not use. */
  validated(found: readonly Instance[], skipped: ReadonlyMap<string, IgnoredRecord>): readonly Instance[] {
    const ignored = new Map(skipped)
    const instances = new Map<string, Instance>()
    for (const one of found) {
      const record = readForeignInstance(one)
      if (record.type === 'ignored') ignored.set(one.id, record)
      else if (!instances.has(record.instance.id)) instances.set(record.instance.id, record.instance)
    }

    for (const [name, record] of ignored) if (!this.#ignored.has(name)) this.#events.ignored(name, record)
    this.#ignored = new Set(ignored.keys())
    return [...instances.values()].sort(byId)
  }
}
