import type { Files, OpenFile } from '../base/index.ts'
import type { Pace } from './pace.ts'
import type { SnapshotInfo } from './snapshot-codec.ts'
import { readSnapshotChunks, readSnapshotInfo, SYNC_BYTES } from './snapshot-file.ts'

/**
 * A snapshot that is being received from another node. It is written to a temporary file, which is not read until it is
 * complete.
 */
export class SnapshotArrival {
  readonly path: string
  readonly #files: Files
  readonly #file: OpenFile
  readonly #pace: Pace
  #bytes = 0
  #synced = 0

  private constructor(files: Files, path: string, file: OpenFile, pace: Pace) {
    this.#files = files
    this.path = path
    this.#file = file
    this.#pace = pace
  }

  static async begin(files: Files, path: string, pace: Pace): Promise<SnapshotArrival> {
    return new SnapshotArrival(files, path, await files.open(path, 'create'), pace)
  }

  /** Number of bytes received, which is the offset of the next ones. */
  get bytes(): number {
    return this.#bytes
  }

  /** One call at a time. `bytes` must not change meanwhile. */
  async append(bytes: Uint8Array): Promise<void> {
    const at = this.#bytes
    this.#bytes += bytes.length
    await this.#file.write(at, bytes)
    if (this.#bytes - this.#synced < SYNC_BYTES) return
    await this.#file.datasync()
    this.#synced = this.#bytes
  }

  /** Verifies the whole file and makes it durable. Rejects with a `STORAGE_…` error if it is not a valid snapshot. */
  async complete(): Promise<SnapshotInfo> {
    await this.#file.datasync()
    await readSnapshotChunks(this.#file, this.#files.fullPath(this.path), this.#pace, () => undefined)
    await this.#file.close()
    return await readSnapshotInfo(this.#files, this.path)
  }

  async discard(): Promise<void> {
    await this.#file.close()
    await this.#files.remove(this.path)
  }
}
