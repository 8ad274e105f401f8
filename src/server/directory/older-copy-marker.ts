import type { Files } from '../../platform/base/index.ts'
import { clusterError } from '../cluster/index.ts'

/**
 * Marks a member's data directory as an older copy. The peers' evidence does not last: every start raises the member's
 * count of writes, and peers forget theirs when they restart (ADR 0082).
 *
 * The marker is an empty file, so it cannot be torn. Its name has the node id, so it does not apply after a restore,
 * which renews that id.
 */
export class OlderCopyMarker {
  readonly #files: Files
  readonly #name: string

  constructor(files: Files, nodeId: string) {
    this.#files = files
    this.#name = `older-copy-${nodeId}`
  }

  /** Rejects with `CLUSTER_DATA_OLDER` if the marker exists, or with `FILE_…`. */
  async check(shownFolder: string): Promise<void> {
    if ((await this.#files.list('.')).includes(this.#name))
      throw clusterError(
        'CLUSTER_DATA_OLDER',
        `${shownFolder} is an older copy of this member's data, as the file ${this.#name} records: ` +
          'it may have lost votes and acknowledged entries; remove this server from the cluster and add it with an empty directory',
      )
  }

  /** Resolves once the marker is durable. Rejects with `FILE_…`. */
  async store(): Promise<void> {
    await (await this.#files.open(this.#name, 'create')).close()
    await this.#files.syncFolder('.')
  }
}
