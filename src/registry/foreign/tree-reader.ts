import { setMaxListeners } from 'node:events'
import type { CoordinationClient } from '../../coordination/shared.ts'
import { onAbort } from '../../platform/base/index.ts'
import type { IgnoredRecord, Instance } from '../core/index.ts'
import type { ListReader, ReaderEvents } from '../driver.ts'
import { unlessMissing } from '../zookeeper/tree-errors.ts'
import { FoundInstances } from './found-instances.ts'
import type { TreeLayout } from './layout.ts'

/** Reads a service in a foreign layout. The data of a znode is cached until its watch fires. */
export class TreeReader implements ListReader {
  readonly #layout: TreeLayout
  readonly #client: CoordinationClient
  readonly #service: string
  readonly #events: ReaderEvents
  readonly #texts = new Map<string, Promise<string | undefined>>()
  readonly #found: FoundInstances

  constructor(layout: TreeLayout, client: CoordinationClient, service: string, events: ReaderEvents) {
    this.#layout = layout
    this.#client = client
    this.#service = service
    this.#events = events
    this.#found = new FoundInstances(events)
    onAbort(events.signal, () => client.removeWatchListener?.(this.#onEvent))
  }

  async read(decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]> {
    // The records of all instances are read concurrently.
    setMaxListeners(0, signal)
    // A lagging server must not confirm a loss.
    if (decisive) await this.#client.sync('/', { signal })
    const used = new Set<string>()
    const ignored = new Map<string, IgnoredRecord>()
    const found = await this.#layout.instances(this.#service, {
      children: async (path) =>
        (await this.#watched(path, signal, (options) => this.#client.children(path, options)))?.children ??
        [],
      text: (path) => {
        used.add(path)
        return this.#text(path, signal)
      },
      ignored: (name, detail) => ignored.set(name, { reason: 'invalid-field', detail }),
    })
    for (const path of this.#texts.keys()) if (!used.has(path)) this.#texts.delete(path)
    return this.#found.validated(found, ignored)
  }

  disturbed(): void {
    this.#texts.clear()
  }

  #text(path: string, signal: AbortSignal): Promise<string | undefined> {
    let text = this.#texts.get(path)
    if (text === undefined) {
      const reading = this.#watched(path, signal, (options) => this.#client.get(path, options))
      text = reading.then((node) => node && Buffer.from(node.data).toString())
      this.#texts.set(path, text)
      text.catch(() => this.#texts.delete(path))
    }
    return text
  }

  /** Reads a znode with a watch. If it is missing, the watch fires when it is created. */
  async #watched<Value>(
    path: string,
    signal: AbortSignal,
    read: (options: object) => Promise<Value>,
  ): Promise<Value | undefined> {
    const options = { watch: this.#onEvent, signal }
    for (;;) {
      const value = await unlessMissing(read(options))
      if (value !== undefined || (await this.#client.exists(path, options)) === undefined) return value
    }
  }

  readonly #onEvent = (event: { readonly path: string }): void => {
    this.#texts.delete(event.path)
    this.#events.changed()
  }
}
