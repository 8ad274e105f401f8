import type { CoordinationClient } from '../../../coordination/shared.ts'
import { unlessCode } from '../../../platform/base/index.ts'
import type { RecordStore, VersionedRecord } from '../../core/index.ts'

const ROOT = '/fenbu/records'
/** As an expected version, -1 matches anything. But ZooKeeper 3.8 also gives it to a znode after 2³² - 1 writes. */
const ANY_VERSION = -1

/** One znode per record. */
export class ZooKeeperRecords implements RecordStore {
  readonly #client: CoordinationClient

  constructor(client: CoordinationClient) {
    this.#client = client
  }

  async load(key: string): Promise<VersionedRecord | undefined> {
    // This server may lag behind a write that another one has acknowledged.
    await this.#client.sync(pathOf(key))
    const node = await unlessCode(this.#client.get(pathOf(key)), 'COORDINATION_NO_NODE')
    return node && { text: new TextDecoder().decode(node.data), version: String(node.stat.version) }
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const data = new TextEncoder().encode(text)
    if (version === undefined) return (await this.#client.ensure(pathOf(key), data)) ? '0' : undefined
    const replaced = this.#replace(pathOf(key), data, Number(version))
    return await unlessCode(replaced, 'COORDINATION_NO_NODE', 'COORDINATION_BAD_VERSION')
  }

  /** Resolves with the new version. */
  async #replace(path: string, data: Uint8Array, version: number): Promise<string> {
    if (version !== ANY_VERSION) return String((await this.#client.set(path, data, { version })).version)
    // The version was -1 before the write exactly if it is 0 after it.
    await this.#client.multi([
      { type: 'set', path, data },
      { type: 'check', path, version: 0 },
    ])
    return '0'
  }
}

function pathOf(key: string): string {
  return `${ROOT}/${encodeURIComponent(key)}`
}
