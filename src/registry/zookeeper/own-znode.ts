import type { CoordinationClient } from '../../coordination/shared.ts'
import { isFenbuError, unlessCode } from '../../platform/base/index.ts'
import { foldersOf, type Instance } from '../core/index.ts'
import type { OwnRecord } from '../driver.ts'
import { registryError } from '../errors.ts'
import { unlessMissing } from './tree-errors.ts'

/** Repairs within one check. More in a row mean that another client keeps changing the znode. */
const REPAIRS_MAX = 5
/** `<service>` and `providers` are containers, which the server deletes after the last provider has gone. */
const SERVICE_FOLDERS = 2
const EMPTY: Uint8Array = new Uint8Array(0)

/**
 * The ephemeral znode of a registration. One that is owned by another session is left from this process's previous
 * session and would expire with it, so it is deleted and re-created.
 */
export class OwnZnode implements OwnRecord {
  /** The path of the znode. */
  readonly name: string
  readonly #client: CoordinationClient
  readonly #url: string
  readonly #encode: (instance: Instance) => Uint8Array
  readonly #onChange: () => void

  constructor(
    client: CoordinationClient,
    url: string,
    path: string,
    encode: (instance: Instance) => Uint8Array,
    onChange: () => void,
  ) {
    this.name = path
    this.#encode = encode
    this.#client = client
    this.#url = url
    this.#onChange = onChange
  }

  async repair(wanted: Instance, signal: AbortSignal): Promise<bigint> {
    const [client, path, data] = [this.#client, this.name, this.#encode(wanted)]
    for (let repairs = 0; repairs < REPAIRS_MAX; repairs++) {
      const node = await unlessMissing(client.get(path, { watch: this.#onChange, signal }))
      signal.throwIfAborted()
      const session = client.session?.id
      if (node === undefined) await this.#create(data, signal)
      else if (node.stat.ephemeralOwner !== session)
        await unlessMissing(client.delete(path, { version: node.stat.version, signal }))
      else if (Buffer.compare(node.data, data) !== 0) await unlessMissing(client.set(path, data, { signal }))
      else return session
    }
    throw registryError(
      'REGISTRY_UNREACHABLE',
      `another client changed ${path} at ${this.#url} ${REPAIRS_MAX} times while it was being registered`,
    )
  }

  async write(instance: Instance, signal: AbortSignal): Promise<void> {
    await unlessMissing(this.#client.set(this.name, this.#encode(instance), { signal }))
  }

  async remove(signal: AbortSignal): Promise<void> {
    await unlessMissing(this.#client.delete(this.name, { signal }))
  }

  async #create(data: Uint8Array, signal: AbortSignal): Promise<void> {
    const client = this.#client
    const created = client.create(this.name, data, { mode: 'ephemeral', signal })
    const hasParent = await unlessMissing(unlessCode(created, 'COORDINATION_NODE_EXISTS').then(() => true))
    if (hasParent) return
    const folders = foldersOf(this.name)
    for (const [depth, folder] of folders.entries()) {
      const mode = depth < folders.length - SERVICE_FOLDERS ? 'persistent' : 'container'
      const creating = client.create(folder, EMPTY, { mode, signal }).catch(async (error: unknown) => {
        // The server checks the parent's ACL first, also for a folder that an administrator has created for this user.
        if (!isFenbuError(error, 'COORDINATION_NO_AUTH') || !(await client.exists(folder, { signal })))
          throw error
      })
      // The server may delete an empty parent meanwhile. The next repair creates it again.
      await unlessCode(creating, 'COORDINATION_NODE_EXISTS', 'COORDINATION_NO_NODE')
    }
  }
}
