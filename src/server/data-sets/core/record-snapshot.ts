// The snapshot layout of both kinds of data sets: a u8 version, then records in chunks of whole records.
import { ByteReader, ByteWriter } from '../../../platform/bytes/index.ts'
import type { SnapshotCursor, SnapshotLoader } from '../../../protocols/consensus/index.ts'
import { kvError } from '../../../protocols/data-sets/index.ts'

const SNAPSHOT_VERSION = 1

/** A cursor over frozen state. `records` writes one record between two yields. */
export function recordCursor(records: (writer: ByteWriter) => Iterator<void>): SnapshotCursor {
  const writer = new ByteWriter()
  const steps = records(writer)
  let isBegun = false
  return {
    next(bytes) {
      writer.reset()
      if (!isBegun) writer.uint8(SNAPSHOT_VERSION)
      isBegun = true
      while (!steps.next().done && writer.length < bytes);
      return writer.length > 0 ? writer.view() : undefined
    },
    close: () => undefined,
  }
}

/** A loader that calls `header` for the first record and `record` for each later one. */
export function recordLoader(load: {
  header(reader: ByteReader): void
  record(reader: ByteReader): void
  finish(): void
}): SnapshotLoader {
  let isBegun = false
  return {
    add(chunk) {
      const reader = new ByteReader(chunk)
      if (!isBegun) {
        checkVersion(reader.uint8())
        load.header(reader)
      }
      isBegun = true
      while (reader.remaining > 0) load.record(reader)
    },
    finish() {
      if (!isBegun) throw kvError('KV_SNAPSHOT_INVALID', 'the snapshot of the data sets has no header')
      load.finish()
    },
  }
}

function checkVersion(version: number): void {
  if (version !== SNAPSHOT_VERSION)
    throw kvError(
      'KV_SNAPSHOT_INVALID',
      `the snapshot of the data sets has version ${version}; this version of fenbu reads ${SNAPSHOT_VERSION}`,
    )
}
