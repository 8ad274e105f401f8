import { PAGE_CHARS } from './data-limits.ts'
import { decodeList, encodeList, readString, writeString } from './fields.ts'

/** A key with its value as JSON text. In a list of changes, an empty value is a deletion. */
export interface DataRecord {
  readonly key: string
  readonly value: string
  /** 0 in AP data sets, which have no versions. */
  readonly version: number
}

/** The result of a read. */
export interface Page {
  readonly records: readonly DataRecord[]
  /** True if a limit cut the page short. */
  readonly hasMore: boolean
  /** The latest version that the page reflects. */
  readonly version: number
}

/** The keys that start with `prefix` and sort after `after`. */
export interface KeyRange {
  readonly prefix: string
  readonly after: string
  readonly limit: number
}

/** Takes records until there are `limit` of them or the page is full. */
export function pageOf(source: Iterable<DataRecord>, limit: number, version: number): Page {
  const records: DataRecord[] = []
  let chars = 0
  for (const record of source) {
    if (records.length >= limit || chars >= PAGE_CHARS) return { records, hasMore: true, version }
    records.push(record)
    chars += record.key.length + record.value.length
  }
  return { records, hasMore: false, version }
}

export function encodeRecords(records: readonly DataRecord[]): Uint8Array {
  return encodeList(records, (writer, { key, value, version }) => {
    writeString(writer, key)
    writeString(writer, value)
    writer.varint(version)
  })
}

export function decodeRecords(bytes: Uint8Array): DataRecord[] {
  return decodeList(bytes, (reader) => ({
    key: readString(reader),
    value: readString(reader),
    version: reader.varint(),
  }))
}
