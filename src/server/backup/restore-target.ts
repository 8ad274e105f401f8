import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { FolderLock } from '../../platform/base/index.ts'
import { type NodeFiles, nodeFiles } from '../../platform/host/disk/index.ts'
import { lockFolder, makeDataFolder } from '../directory/data-folder.ts'
import { isIgnoredEntry } from '../directory/identity.ts'
import { LOG_FOLDER } from '../directory/open-log.ts'
import { serverError } from '../errors.ts'
import { GROUPS } from './format.ts'
import { LAST_BACKUP_FILE } from './last-backup.ts'

const STAGING = 'restoring'
const IDENTITIES = ['identity.json', 'identity.json.new']
/** The entries of a data directory besides its identity and its locks. */
const SERVER_DATA = [LOG_FOLDER, 'groups.json', 'groups.json.new', LAST_BACKUP_FILE, ...GROUPS]

/**
 * The locked target directory of a restore. The new data is built in a subdirectory, because the target may be a mount
 * point. A server refuses a directory that has files but no identity, so the old identity is removed first and the new
 * one is moved in last.
 */
export class RestoreTarget {
  /** Absolute path. */
  readonly path: string
  /** The directory in which the new data is built. */
  readonly staging: string
  readonly #files: NodeFiles
  #lock: FolderLock | undefined
  #isCommitting = false

  private constructor(path: string) {
    this.path = path
    this.staging = join(path, STAGING)
    this.#files = nodeFiles(path)
  }

  /** Fails with `SERVER_DATA_…`. A directory that is not a server's is refused even with `force`. */
  static async open(path: string, force: boolean): Promise<RestoreTarget> {
    await makeDataFolder(path)
    const target = new RestoreTarget(path)
    try {
      await target.#open(force)
      return target
    } catch (error) {
      await target.#release()
      throw error
    }
  }

  /** Replaces the directory's data by the staged data. */
  async commit(): Promise<void> {
    const files = this.#files
    const move = (name: string): Promise<void> => files.rename(`${STAGING}/${name}`, name)
    this.#isCommitting = true
    await this.#remove(IDENTITIES)
    await this.#remove(SERVER_DATA)
    for (const name of await files.list(STAGING)) if (!IDENTITIES.includes(name)) await move(name)
    await files.syncFolder('.')
    await move(IDENTITIES[0]!)
    await files.syncFolder('.')
    this.#isCommitting = false
  }

  /** Removes the staging directory and unlocks. After a failed commit it stays, and marks the directory as a server's. */
  async close(): Promise<void> {
    try {
      if (!this.#isCommitting) await this.#remove([STAGING])
    } finally {
      await this.#release()
    }
  }

  async #open(force: boolean): Promise<void> {
    const contents = async (): Promise<readonly string[]> =>
      (await this.#files.list('.')).filter((name) => !isIgnoredEntry(name))
    const found = await contents()
    const isOurs = found.some((name) => name === STAGING || IDENTITIES.includes(name))
    if (found.length > 0 && !isOurs)
      throw serverError(
        'SERVER_DATA_FOREIGN',
        `${this.path} has ${found[0]}, and is not the data directory of a server; restore into an empty directory`,
      )
    this.#lock = await lockFolder(this.#files, this.path)
    if (!force && (await contents()).some((name) => name !== STAGING))
      throw serverError(
        'SERVER_DATA_NOT_EMPTY',
        `${this.path} has the data of a server; restore into an empty directory, or add --force to replace it`,
      )
    await this.#remove([STAGING])
    await this.#files.makeFolder(STAGING)
  }

  async #remove(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(join(this.path, name), { recursive: true, force: true })
    await this.#files.syncFolder('.')
  }

  async #release(): Promise<void> {
    try {
      await this.#lock?.release()
    } finally {
      await this.#files.close()
    }
  }
}
