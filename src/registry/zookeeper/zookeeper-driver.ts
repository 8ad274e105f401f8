import type { CoordinationClient } from '../../coordination/shared.ts'
import {
  decodeName,
  encodeInstance,
  type Instance,
  providerPath,
  providersPath,
  servicesPath,
} from '../core/index.ts'
import type { ListReader, OwnRecord, ReaderEvents, RegistryDriver } from '../driver.ts'
import type { ResolvedRegistryOptions } from '../options.ts'
import type { RegistryStatus, WaitOptions } from '../registry.ts'
import { OwnZnode } from './own-znode.ts'
import { isRefusal, unlessMissing } from './tree-errors.ts'
import { ZnodeReader } from './znode-reader.ts'

/** A registry in the tree of ZooKeeper or a fenbu server; the layout is in `core/layout.ts`. */
export class ZooKeeperDriver implements RegistryDriver {
  readonly url: string
  readonly repairIntervalMs: number
  readonly isRefusal: (error: unknown) => boolean = isRefusal
  readonly close: () => Promise<void>
  readonly #client: CoordinationClient
  readonly #root: string

  /** `release` closes this registry's handle of the client. */
  constructor(
    client: CoordinationClient,
    url: string,
    options: ResolvedRegistryOptions,
    release: () => Promise<void>,
  ) {
    this.url = url
    this.repairIntervalMs = options.verifyMs
    this.close = release
    this.#client = client
    this.#root = options.root
  }

  get state(): RegistryStatus['state'] {
    const { state } = this.#client
    return state === 'connected' || state === 'suspended' ? state : 'down'
  }

  get problem(): Error | undefined {
    return this.#client.problem
  }

  get session(): bigint | undefined {
    return this.#client.state === 'closed' ? undefined : this.#client.session?.id
  }

  onState(listener: () => void): () => void {
    return this.#client.onState(listener)
  }

  async ready(options: WaitOptions): Promise<void> {
    await this.#client.ready(options)
  }

  async services(options: WaitOptions): Promise<readonly string[]> {
    const found = await unlessMissing(this.#client.children(servicesPath(this.#root), options))
    return (found?.children ?? []).flatMap((name) => decodeName(name) ?? [])
  }

  record(instance: Instance, onChange: () => void, _ended: AbortSignal): OwnRecord {
    const path = providerPath(this.#root, instance.service, instance.id)
    return new OwnZnode(this.#client, this.url, path, encodeInstance, onChange)
  }

  reader(service: string, events: ReaderEvents): ListReader {
    return new ZnodeReader(this.#client, service, providersPath(this.#root, service), events)
  }
}
