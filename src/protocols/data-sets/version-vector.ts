import type { ByteReader, ByteWriter } from '../../platform/bytes/index.ts'
import { decodeList, encodeList, readString, writeString } from './fields.ts'

/** The identity of one write: the replica that accepted it, and its number among that replica's writes, from 1. */
export interface Dot {
  readonly replica: string
  readonly sequence: number
}

/** One dot for each replica, which stands for all of that replica's writes up to it. */
export type VersionVector = readonly Dot[]

export const EMPTY_VECTOR: VersionVector = []

export function sequenceIn(vector: VersionVector, replica: string): number {
  for (const dot of vector) if (dot.replica === replica) return dot.sequence
  return 0
}

export function includes(vector: VersionVector, { replica, sequence }: Dot): boolean {
  return sequence <= sequenceIn(vector, replica)
}

export function includesAll(vector: VersionVector, dots: readonly Dot[]): boolean {
  return dots.every((dot) => includes(vector, dot))
}

/** The smallest vector that includes `vector` and all `dots`. */
export function joined(vector: VersionVector, dots: readonly Dot[]): VersionVector {
  let result = vector
  for (const { replica, sequence } of dots)
    if (sequence > sequenceIn(result, replica))
      result = result.filter((dot) => dot.replica !== replica).concat({ replica, sequence })
  return result
}

export function writeDot(writer: ByteWriter, { replica, sequence }: Dot): void {
  writeString(writer, replica)
  writer.varint(sequence)
}

export function readDot(reader: ByteReader): Dot {
  return { replica: readString(reader), sequence: reader.varint() }
}

export function encodeDots(dots: readonly Dot[]): Uint8Array {
  return encodeList(dots, writeDot)
}

export function decodeDots(bytes: Uint8Array): Dot[] {
  return decodeList(bytes, readDot)
}

/** Writes a vector with a count, for use inside another record. */
export function writeVector(writer: ByteWriter, vector: VersionVector): void {
  writer.varint(vector.length)
  for (const dot of vector) writeDot(writer, dot)
}

export function readVector(reader: ByteReader): VersionVector {
  const dots: Dot[] = []
  for (let left = reader.varint(); left > 0; left--) dots.push(readDot(reader))
  return dots.length === 0 ? EMPTY_VECTOR : dots
}
