import { setMaxListeners } from 'node:events'
import type { CoordinationClient } from '../../coordination/shared.ts'
import { onAbort } from '../../platform/base/index.ts'
import { byId, type Instance, readForeignInstance } from '../core/index.ts'
import type { ListReader, ReaderEvents } from '../driver.ts'
import { unlessMissing } from '../zookeeper/tree-errors.ts'
import type { TreeLayout } from './layout.ts'

/** Reads a service in a foreign layout. The data of a znode is cached until its watch fires. */
export class TreeReader implements ListReader {
  readonly #layout: TreeLayout
  readonly #client: CoordinationClient
  readonly #service: string
  readonly #events: ReaderEvents
  readonly #texts = new Map<string, Promise<string | undefined>>()
  /** The problem of each record that the last read ignored, by its name. */
  #ignored = new Map<string, string>()

  constructor(layout: TreeLayout, client: CoordinationClient, service: string, events: ReaderEvents) {
    this.#layout = layout
    this.#client = client
    this.#service = service
    this.#events = events
    onAbort(events.signal, () => client.removeWatchListener?.(this.#onEvent))
  }

  async read(decisive: boolean, signal: AbortSignal): Promise<readonly Instance[]> {
    // The records of all instances are read concurrently.
    setMaxListeners(0, signal)
    // A lagging server must not confirm a loss.
    if (decisive) await this.#client.sync('/', { signal })
    const used = new Set<string>()
    const ignored = new Map<string, string>()
    const found = await this.#layout.instances(this.#service, {
      children: async (path) =>
        (await this.#watched(path, signal, (options) => this.#client.children(path, options)))?.children ??
        [],
      text: (path) => {
        used.add(path)
        return this.#text(path, signal)
      },
      ignored: (name, detail) => ignored.set(name, detail),
    })
    for (const path of this.#texts.keys()) if (!used.has(path)) this.#texts.delete(path)

    const instances = new Map<string, Instance>()
    for (const one of found) {
      const record = readForeignInstance(one)
      if (record.type === 'ignored') ignored.set(one.id, record.detail)
      else if (!instances.has(record.instance.id)) instances.set(record.instance.id, record.instance)
    }
    for (const [name, detail] of ignored)
      if (!this.#ignored.has(name)) this.#events.ignored(name, { reason: 'invalid-field', detail })
    this.#ignored = ignored
    return [...instances.values()].sort(byId)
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
