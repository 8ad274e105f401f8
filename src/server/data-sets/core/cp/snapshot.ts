// Records of a snapshot: (version, time), then for each data set (SET, name, kind, version) followed by its
// (RECORD, key, value, version, expiry) records.
import type { SnapshotCursor, SnapshotLoader } from '../../../../protocols/consensus/index.ts'
import {
  choiceAt,
  DATA_KINDS,
  kvError,
  readString,
  writeString,
} from '../../../../protocols/data-sets/index.ts'
import { recordCursor, recordLoader } from '../record-snapshot.ts'
import { type CpSet, CpState } from './state.ts'

const SET = 1
const RECORD = 2

/** Records are immutable, so freezing the state copies only the pointers to them. */
export function cpSnapshot({ sets, version, nowMs }: CpState): SnapshotCursor {
  const frozen = [...sets.values()].map((set) => ({ ...set, chunks: set.records.frozen() }))
  return recordCursor(function* (writer) {
    writer.varint(version)
    writer.varint(nowMs)
    yield
    for (const set of frozen) {
      writer.uint8(SET)
      writeString(writer, set.name)
      writer.uint8(DATA_KINDS.indexOf(set.kind))
      writer.varint(set.version)
      yield
      for (const chunk of set.chunks)
        for (const record of chunk) {
          writer.uint8(RECORD)
          writeString(writer, record.key)
          writeString(writer, record.value)
          writer.varint(record.version)
          writer.varint(record.expiresAtMs)
          yield
        }
    }
  })
}

export function cpLoader(loaded: (state: CpState) => void): SnapshotLoader {
  const state = new CpState()
  let set: CpSet | undefined
  return recordLoader({
    header(reader) {
      state.version = reader.varint()
      state.nowMs = reader.varint()
    },
    record(reader) {
      const tag = reader.uint8()
      if (tag === SET)
        set = state.addSet(readString(reader), choiceAt(DATA_KINDS, reader.uint8()), reader.varint())
      else if (tag === RECORD && set !== undefined)
        state.put({
          set,
          key: readString(reader),
          value: readString(reader),
          version: reader.varint(),
          expiresAtMs: reader.varint(),
        })
      else
        throw kvError('KV_SNAPSHOT_INVALID', `the snapshot of the data sets has an unexpected record ${tag}`)
    },
    finish: () => loaded(state),
  })
}
