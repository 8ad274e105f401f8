import { checkKnownOptions, invalidOption, wholeNumberOption } from '../../platform/base/index.ts'

/** Options of a write-ahead log. */
export interface WriteAheadLogOptions {
  /**
   * Size of one segment file, in bytes. Default 8 MiB. Smaller segments must be created and zero-filled more often.
   * Larger ones free space in larger steps, and make opening the log slower.
   */
  readonly segmentBytes?: number
  /**
   * Largest batch for one write and fsync, in bytes, which also bounds a record (see `LogStream.maxRecordBytes`).
   * Default 2 MiB, which fits an entry of 1 MiB with its framing. Smaller batches need more fsyncs under load. Larger
   * ones delay the writes that arrive during an fsync.
   */
  readonly maxBatchBytes?: number
  /**
   * Limit of all segments together, in bytes. Default 1 GiB. Bulk streams get `STORAGE_LOG_FULL` once a quarter of it
   * is live, consensus streams when the last segments fill up.
   */
  readonly maxLogBytes?: number
  /**
   * Disk space to keep free, in bytes. Below it, bulk streams get `STORAGE_DISK_FULL`; consensus streams may use all
   * but two segments of it, and at least half. Default 128 MiB. If it is too small, other programs run out of space first.
   */
  readonly minFreeBytes?: number
}

export type ResolvedWriteAheadLogOptions = Required<WriteAheadLogOptions>

const WRITE_AHEAD_LOG_DEFAULTS: ResolvedWriteAheadLogOptions = {
  segmentBytes: 8 * 2 ** 20,
  maxBatchBytes: 2 * 2 ** 20,
  maxLogBytes: 2 ** 30,
  minFreeBytes: 128 * 2 ** 20,
}

/** Bytes that may wait for the disk before writes are refused. */
export const PENDING_BYTES_MAX: number = 64 * 2 ** 20

const WHERE = 'WriteAheadLog.open'
/** A log needs segments to compact, to write to and in reserve. */
const SEGMENTS_MIN = 8

export function resolveWriteAheadLogOptions(
  options: WriteAheadLogOptions = {},
): ResolvedWriteAheadLogOptions {
  checkKnownOptions(WHERE, options, Object.keys(WRITE_AHEAD_LOG_DEFAULTS))
  const whole = (name: keyof WriteAheadLogOptions, min: number, max?: number): number =>
    wholeNumberOption(WHERE, name, options[name], WRITE_AHEAD_LOG_DEFAULTS[name], min, max)
  const resolved = {
    segmentBytes: whole('segmentBytes', 16 * 1024, 2 ** 30),
    maxBatchBytes: whole('maxBatchBytes', 1024, PENDING_BYTES_MAX),
    maxLogBytes: whole('maxLogBytes', 1024),
    minFreeBytes: whole('minFreeBytes', 0),
  }
  if (resolved.segmentBytes % 4096 !== 0)
    throw invalidOption(WHERE, 'segmentBytes', resolved.segmentBytes, 'a multiple of 4096')
  if (resolved.maxBatchBytes > resolved.segmentBytes / 4)
    throw invalidOption(WHERE, 'maxBatchBytes', resolved.maxBatchBytes, 'up to a quarter of segmentBytes')
  if (resolved.maxLogBytes < SEGMENTS_MIN * resolved.segmentBytes)
    throw invalidOption(WHERE, 'maxLogBytes', resolved.maxLogBytes, `from ${SEGMENTS_MIN} times segmentBytes`)
  return resolved
}
