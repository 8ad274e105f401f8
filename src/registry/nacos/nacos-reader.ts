import { setMaxListeners } from 'node:events'
import { onAbort } from '../../platform/base/index.ts'
import {
  type NacosEngine,
  type NacosSession,
  queryInstances,
  readConfig,
  watchConfig,
  watchService,
} from '../../platform/engines/nacos/index.ts'
import type { IgnoredRecord, Instance } from '../core/index.ts'
import type { ListReader, ReaderEvents } from '../driver.ts'
import { FoundInstances } from '../foreign/found-instances.ts'
import type { InstanceCopy, NacosLayout, NacosView } from './layout.ts'
import type { NameListing } from './name-listing.ts'

/** Reads a service in any layout, and subscribes to everything that the layout reads. */
export class NacosReader implements ListReader {
  readonly #engine: NacosEngine
  readonly #layout: NacosLayout
  readonly #listing: NameListing
  readonly #service: string
  readonly #events: ReaderEvents
  readonly #found: FoundInstances
  readonly #createdMs = performance.now()
  /** The names that it has read. A restarted server lists a name only when its providers are back, and does not announce that. */
  readonly #names = new Set<string>()
  /** The newest copy that it has seen of each id that the last read has listed. */
  #newest = new Map<string, InstanceCopy>()

  constructor(
    engine: NacosEngine,
    layout: NacosLayout,
    listing: NameListing,
    service: string,
    events: ReaderEvents,
  ) {
    this.#engine = engine
    this.#layout = layout
    this.#listing = listing
    this.#service = service
    this.#events = events
    this.#found = new FoundInstances(events)
    onAbort(events.signal, () => engine.current?.subscriptions.remove(this.#changed))
  }

  /** All members of a cluster are equal, so no read is more decisive than another. */
  async read(_decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]> {
    // A layout reads several names concurrently.
    setMaxListeners(0, signal)
    const session = await this.#engine.session({ signal })

    const ignored = new Map<string, IgnoredRecord>()
    const found = await this.#layout.instances(this.#service, this.#viewOf(session, ignored, signal))
    return this.#found.validated(this.#withoutOutdated(found), ignored)
  }

  /** Every read is complete, and each session has subscriptions of its own. */
  disturbed(): void {}

  /** An outdated copy can outlast the current one, and would show a provider that has deregistered as up again. */
  #withoutOutdated(found: readonly InstanceCopy[]): readonly InstanceCopy[] {
    const copies = found.map((copy) => {
      const known = this.#newest.get(copy.id)
      return known && (known.revision ?? 0) > (copy.revision ?? 0) ? known : copy
    })
    // The first copy of an id is the newest.
    this.#newest = new Map(copies.toReversed().map((copy) => [copy.id, copy]))
    return copies
  }

  #viewOf(session: NacosSession, ignored: Map<string, IgnoredRecord>, signal: AbortSignal): NacosView {
    return {
      names: async () => {
        const listed = await this.#listing.since(this.#createdMs, session, signal)
        return [...new Set([...listed, ...this.#names])]
      },
      instances: async (name) => {
        this.#events.signal.throwIfAborted()
        this.#names.add(name)
        await watchService(session, name, this.#changed, signal)
        return await queryInstances(session, name, { signal })
      },
      config: async (id) => {
        this.#events.signal.throwIfAborted()
        await watchConfig(session, id, this.#changed, signal)
        return await readConfig(session, id, { signal })
      },
      ignored: (name, record) => ignored.set(name, record),
    }
  }

  readonly #changed = (): void => this.#events.changed()
}
