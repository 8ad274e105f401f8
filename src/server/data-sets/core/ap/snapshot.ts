// Records of a snapshot: (vector, purged vector), a (SET, name, type, convergeMs, discarded writes) record for each
// data set, then an (ENTRY, …) record for each entry.
import type { SnapshotCursor, SnapshotLoader } from '../../../../protocols/consensus/index.ts'
import {
  AP_TYPES,
  choiceAt,
  kvError,
  readString,
  readVector,
  writeString,
  writeVector,
} from '../../../../protocols/data-sets/index.ts'
import { recordCursor, recordLoader } from '../record-snapshot.ts'
import { readEntry, writeEntry } from './entry.ts'
import { ApState } from './state.ts'

const SET = 1
const ENTRY = 2

export function apSnapshot(state: ApState): SnapshotCursor {
  const { vector, purged } = state
  const sets = [...state.sets].map((set) => ({ ...set }))
  const chunks = state.frozen()
  return recordCursor(function* (writer) {
    writeVector(writer, vector)
    writeVector(writer, purged)
    yield
    for (const { name, crdt, convergeMs, discardedWrites } of sets) {
      writer.uint8(SET)
      writeString(writer, name)
      writer.uint8(AP_TYPES.indexOf(crdt))
      writer.varint(convergeMs)
      writer.varint(discardedWrites)
      yield
    }
    for (const chunk of chunks)
      for (const entry of chunk) {
        writer.uint8(ENTRY)
        writeEntry(writer, entry)
        yield
      }
  })
}

export function apLoader(loaded: (state: ApState) => void): SnapshotLoader {
  const state = new ApState()
  return recordLoader({
    header(reader) {
      state.vector = readVector(reader)
      state.purged = readVector(reader)
    },
    record(reader) {
      const tag = reader.uint8()
      if (tag === ENTRY) state.add(readEntry(reader))
      else if (tag === SET) {
        const set = state.ensureSet(readString(reader), choiceAt(AP_TYPES, reader.uint8()), reader.varint())
        set.discardedWrites = reader.varint()
      } else
        throw kvError('KV_SNAPSHOT_INVALID', `the snapshot of the data sets has an unexpected record ${tag}`)
    },
    finish: () => loaded(state),
  })
}
