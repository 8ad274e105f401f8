import type { CoordinationClient } from '../../coordination/shared.ts'
import { onAbort } from '../../platform/base/index.ts'
import type { Instance } from '../core/index.ts'
import type { ListReader, OwnRecord, ReaderEvents } from '../driver.ts'
import { registryError } from '../errors.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { WaitOptions } from '../registry.ts'
import { OwnZnode } from '../zookeeper/own-znode.ts'
import { unlessMissing } from '../zookeeper/tree-errors.ts'
import { ZooKeeperDriver } from '../zookeeper/zookeeper-driver.ts'
import type { TreeLayout, Znode } from './layout.ts'
import { TreeReader } from './tree-reader.ts'

/** A registry in another framework's znode layout, where one instance may have several znodes and share some. */
export class TreeDriver extends ZooKeeperDriver {
  readonly #layout: TreeLayout
  readonly #client: CoordinationClient
  /** Own instances that are up, by id. */
  readonly #own = new Map<string, Instance>()
  /** Paths of the shared znodes that may exist. */
  readonly #sharedPaths = new Set<string>()
  /** The latest update. Updates run one at a time, because they share znodes. */
  #updating: Promise<unknown> = Promise.resolve()

  constructor(
    layout: TreeLayout,
    client: CoordinationClient,
    url: string,
    options: ResolvedRegistryOptions,
    release: () => Promise<void>,
  ) {
    super(client, url, options, release)
    this.#layout = layout
    this.#client = client
  }

  override services(options: WaitOptions): Promise<readonly string[]> {
    const client = this.#client
    return this.#layout.services({
      children: async (path) => (await unlessMissing(client.children(path, options)))?.children ?? [],
      text: async (path) => {
        const node = await unlessMissing(client.get(path, options))
        return node && Buffer.from(node.data).toString()
      },
      ignored: () => {},
    })
  }

  override reader(service: string, events: ReaderEvents): ListReader {
    return new TreeReader(this.#layout, this.#client, service, events)
  }

  override record(first: Instance, onChange: () => void, ended: AbortSignal): OwnRecord {
    const paths = new Set<string>()
    // Without a session `remove` is not called, yet the shared znodes of the next session must not list the instance.
    onAbort(ended, () => this.#own.delete(first.id))
    const update = (wanted: Instance | undefined, signal: AbortSignal): Promise<void> => {
      const updating = this.#updating.then(async () => {
        signal.throwIfAborted()
        const isUp = wanted?.state === 'up'
        if (isUp) this.#own.set(first.id, wanted)
        else this.#own.delete(first.id)
        await this.#replace(paths, isUp ? this.#layout.znodes(wanted) : [], first, onChange, signal)
        const shared = this.#layout.sharedZnodes?.([...this.#own.values()]) ?? []
        await this.#replace(this.#sharedPaths, shared, first, onChange, signal)
        if (isUp) await this.#layout.prepare?.(wanted, this.#client, signal)
      })
      // The caller handles the error.
      this.#updating = updating.catch(() => {})
      return updating.catch((error: unknown) => {
        throw this.#redacted(error)
      })
    }
    return {
      name: `${first.service} at ${first.host.includes(':') ? `[${first.host}]` : first.host}:${first.port}`,
      repair: async (wanted, signal) => {
        const { session } = this
        await update(wanted, signal)
        if (session !== undefined && session === this.session) return session
        throw registryError(
          'REGISTRY_UNREACHABLE',
          `the session with ${this.url} changed during a registration`,
        )
      },
      write: update,
      remove: (signal) => update(undefined, signal),
    }
  }

  #redacted(error: unknown): unknown {
    if (!(error instanceof Error)) return error
    for (const key of Object.getOwnPropertyNames(error)) {
      const text: unknown = Reflect.get(error, key)
      if (typeof text === 'string') Reflect.set(error, key, this.#layout.redact?.(text) ?? text)
    }
    return error
  }

  /** Creates or repairs the wanted znodes, and then deletes the others of `paths`. */
  async #replace(
    paths: Set<string>,
    wanted: readonly Znode[],
    instance: Instance,
    onChange: () => void,
    signal: AbortSignal,
  ): Promise<void> {
    for (const { path, text } of wanted) {
      paths.add(path)
      await new OwnZnode(this.#client, this.url, path, () => Buffer.from(text), onChange).repair(
        instance,
        signal,
      )
    }
    for (const path of paths) {
      if (wanted.some((znode) => znode.path === path)) continue
      await unlessMissing(this.#client.delete(path, { signal }))
      paths.delete(path)
    }
  }
}
