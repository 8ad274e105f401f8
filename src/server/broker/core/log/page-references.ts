import { ByteReader, ByteWriter } from '../../../../platform/bytes/index.ts'
import { mqError } from '../../../../protocols/amqp/index.ts'
import { readAccountChange } from '../accounts.ts'
import type { PageLocation } from '../backlog/page-store.ts'
import { readBinding, readExchangeDeclaration, readName, readQueueDeclaration } from './commands.ts'
import { RECORD, readLocation, readNumbers, SNAPSHOT_VERSION, writeLocation } from './snapshot.ts'

/** A page on disk that a snapshot chunk refers to. The location is encoded in [start, end) of the chunk. */
export interface PageReference {
  readonly queue: number
  readonly location: PageLocation
  readonly start: number
  readonly end: number
}

/**
 * Finds the references to page files in a snapshot, so that another node can copy the pages and substitute its own
 * locations. One instance reads the chunks of one snapshot, in order.
 */
export class PageReferences {
  #shares = 0

  /** Throws `MQ_SNAPSHOT_INVALID` for another format version. */
  find(chunk: Uint8Array): PageReference[] {
    const found: PageReference[] = []
    const reader = new ByteReader(chunk)
    while (reader.remaining > 0) {
      const type = reader.uint8()
      if (type === RECORD.PAGE) this.#page(reader, found)
      else skipRecord(type, reader)
    }
    return found
  }

  #page(reader: ByteReader, found: PageReference[]): void {
    const queue = reader.varint()
    reader.uint8()
    skipVarints(reader, 2)
    readNumbers(reader)
    reader.varint()
    const share = reader.varint()
    if (share > 0 && share <= this.#shares) return
    this.#shares = Math.max(this.#shares, share)
    if (reader.boolean()) reader.skip(reader.varint())
    else found.push({ queue, start: reader.offset, location: readLocation(reader), end: reader.offset })
  }
}

/** Returns the chunk with the locations of `references`, which are in the order that `PageReferences` found them. */
export function withLocations(chunk: Uint8Array, references: readonly PageReference[]): Uint8Array {
  if (references.length === 0) return chunk
  const writer = new ByteWriter(chunk.length)
  let at = 0
  for (const { location, start, end } of references) {
    writer.range(chunk, at, start)
    writeLocation(writer, location)
    at = end
  }
  writer.range(chunk, at, chunk.length)
  return writer.view()
}

function skipRecord(type: number, reader: ByteReader): void {
  if (type === RECORD.START) {
    const version = reader.uint8()
    if (version < 2 || version > SNAPSHOT_VERSION)
      throw mqError(
        'MQ_SNAPSHOT_INVALID',
        `a member sent a broker snapshot of format ${version}; this version accepts 2 to ${SNAPSHOT_VERSION}`,
      )
    skipVarints(reader, 2)
  } else if (type === RECORD.PART) reader.skip(reader.varint())
  else if (type === RECORD.ACCOUNT) readAccountChange(reader)
  else if (type === RECORD.END) reader.varint()
  else if (type === RECORD.BACKLOG) {
    reader.varint()
    reader.uint8()
    reader.varint()
    readNumbers(reader)
    readNumbers(reader)
  } else {
    readName(reader)
    if (type === RECORD.EXCHANGE) readExchangeDeclaration(reader)
    else if (type === RECORD.BINDING) readBinding(reader)
    else if (type === RECORD.DELAYS) {
      readName(reader)
      reader.varint()
    } else if (type === RECORD.QUEUE) {
      reader.varint()
      readQueueDeclaration(reader)
    } else
      throw mqError('MQ_SNAPSHOT_INVALID', `the broker snapshot has a record of the unknown type ${type}`)
  }
}

function skipVarints(reader: ByteReader, count: number): void {
  for (let left = count; left > 0; left--) reader.varint()
}
