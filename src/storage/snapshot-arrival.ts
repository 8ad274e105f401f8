import type { Files, OpenFile } from '../base/index.ts'
import type { Pace } from './pace.ts'
import type { SnapshotInfo } from './snapshot-codec.ts'
import { readSnapshotChunks, readSnapshotInfo, SYNC_BYTES } from './snapshot-file.ts'

/** A snapshot of another node on its way into this one: a file aside, which nothing reads before it is whole. */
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

  /** What is here of the file; the next bytes go behind it. */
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

  /** Checks every byte; resolves once all are durable. Rejects with `STORAGE_…` if they are no snapshot. */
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
