import type { CoordinationClient } from '../../engines/index.ts'
import type { KeptRecord, Records } from '../core/index.ts'
import { unless } from './unless.ts'

const ROOT = '/fenbu/records'

/** One node for each record. */
export class ZooKeeperRecords implements Records {
  readonly #client: CoordinationClient

  constructor(client: CoordinationClient) {
    this.#client = client
  }

  async load(key: string): Promise<KeptRecord | undefined> {
    // This server may not have seen yet what another has confirmed.
    await this.#client.sync(pathOf(key))
    const node = await unless('COORDINATION_NO_NODE', this.#client.get(pathOf(key)))
    return node && { text: new TextDecoder().decode(node.data), version: String(node.stat.version) }
  }

  async store(key: string, text: string, version: string | undefined): Promise<string | undefined> {
    const data = new TextEncoder().encode(text)
    if (version === undefined) return (await this.#client.ensure(pathOf(key), data)) ? '0' : undefined
    const set = this.#client.set(pathOf(key), data, { version: Number(version) })
    const stat = await unless('COORDINATION_NO_NODE', unless('COORDINATION_BAD_VERSION', set))
    return stat && String(stat.version)
  }
}

function pathOf(key: string): string {
  return `${ROOT}/${encodeURIComponent(key)}`
}
