import type { Grant } from '../core/index.ts'
import type { WindowStore } from './window-store.ts'

/** A request for permits from one bucket. A bucket that does not exist is full. */
export interface PermitRequest {
  /** The limit's name, and for a per-key limit a digest of the key. */
  readonly bucket: string
  readonly perSecond: number
  readonly burst: number
  /** The store grants as many permits as it has up to `wanted`, or none if it has fewer than `least`. */
  readonly wanted: number
  readonly least: number
}

/** Token buckets in an engine, refilled by the engine's clock. */
export interface BucketStore {
  /** The fixed windows in the same engine. `shardOf` and `probe` also take the name of a window. */
  readonly windows: WindowStore
  ready(options: { readonly timeoutMs: number; readonly signal?: AbortSignal }): Promise<void>
  /** Names the part of the engine that holds the bucket. Absent if the engine fails as a whole. */
  shardOf?(bucket: string): string
  /** Sends a write that takes no permit to the bucket's shard. Rejects if the engine refuses it, or does not answer in time. */
  probe(timeoutMs: number, bucket: string): Promise<void>
  /** Takes permits atomically. Rejects if the engine does not answer within the timeout. */
  take(request: PermitRequest, timeoutMs: number): Promise<Grant>
  close(): Promise<void>
}
