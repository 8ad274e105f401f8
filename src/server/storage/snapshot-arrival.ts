import type { Files, OpenFile } from '../../platform/base/index.ts'
import type { Pace } from './pace.ts'
import {
  CHUNK_HEADER_BYTES,
  encodeChunk,
  encodeSnapshotEnd,
  SNAPSHOT_HEADER_BYTES,
  type SnapshotInfo,
  snapshotSeed,
} from './snapshot-codec.ts'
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

  /** Writes this completed snapshot into the empty `target`, with each chunk converted, and completes that. */
  async convertInto(
    target: SnapshotArrival,
    convert: (chunk: Uint8Array) => Promise<Uint8Array>,
  ): Promise<void> {
    const file = await this.#files.open(this.path, 'read')
    try {
      const header = await file.read(0, SNAPSHOT_HEADER_BYTES)
      const seed = snapshotSeed(header)
      const slice: Uint8Array[] = []
      let chunks = 0
      const appendSlice = async (): Promise<void> => {
        for (const chunk of slice.splice(0)) {
          const converted = await convert(chunk)
          const memory = new Uint8Array(CHUNK_HEADER_BYTES + converted.length)
          await target.append(encodeChunk(converted, chunks++, seed, memory))
        }
      }
      await target.append(header)
      const path = this.#files.fullPath(this.path)
      await readSnapshotChunks(file, path, this.#pace, (chunk) => void slice.push(chunk), appendSlice)
      await target.append(encodeSnapshotEnd(chunks, seed))
      await target.complete()
    } finally {
      await file.close()
    }
  }

  async discard(): Promise<void> {
    await this.#file.close()
    await this.#files.remove(this.path)
  }
}
