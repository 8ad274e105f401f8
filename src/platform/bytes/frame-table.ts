import { ByteReader } from './byte-reader.ts'
import type { ByteWriter } from './byte-writer.ts'
import { bytesError } from './errors.ts'

/** Encoding of a field. `text` and `bytes` have a length prefix; `rest` extends to the end of the frame. */
export type FieldKind = 'uint8' | 'counter' | 'text' | 'bytes' | 'rest'

type KindOf<Value> = Value extends number
  ? 'uint8' | 'counter'
  : Value extends string
    ? 'text'
    : 'bytes' | 'rest'

/** The type number of each frame, and its fields in wire order. */
export type FrameTable<Frames> = {
  readonly [Type in keyof Frames]: {
    readonly number: number
    readonly fields: { readonly [Name in keyof Frames[Type]]: KindOf<Frames[Type][Name]> }
  }
}

export type FrameOf<Frames, Type extends keyof Frames> = { readonly type: Type } & Frames[Type]
export type AnyFrame<Frames> = { [Type in keyof Frames]: FrameOf<Frames, Type> }[keyof Frames]

export interface FrameCodec<Frames> {
  /** Appends a frame: its length (u32, itself not counted), its number (u8), its fields. */
  write(writer: ByteWriter, frame: AnyFrame<Frames>): void
  /** Reads the frame in [start, end); its bytes share memory. Throws `BYTES_…`. */
  read(bytes: Uint8Array, start: number, end: number): AnyFrame<Frames>
}

type FieldValue = number | string | Uint8Array

interface Row {
  readonly type: string
  readonly number: number
  readonly fields: readonly (readonly [name: string, kind: FieldKind])[]
}

const LENGTH_BYTES = 4
/**
 * Longest string whose length prefix is always one byte (3 bytes for each UTF-16 unit), so that it can be encoded in
 * place.
 */
const SHORT_TEXT_UNITS = 42
const encoder = new TextEncoder()

/** Writes and reads the frames of a table. */
export function frameCodec<Frames>(table: FrameTable<Frames>): FrameCodec<Frames> {
  const specs = Object.entries(table) as [string, { number: number; fields: Record<string, FieldKind> }][]
  const rows = specs.map(
    ([type, { number, fields }]): Row => ({ type, number, fields: Object.entries(fields) }),
  )
  const byType = new Map(rows.map((row) => [row.type, row]))
  const byNumber = new Map(rows.map((row) => [row.number, row]))
  return {
    write(writer, frame) {
      const values = frame as unknown as Readonly<Record<string, FieldValue>>
      const { number, fields } = byType.get(values['type'] as string)!
      const start = writer.length
      writer.uint32(0)
      writer.uint8(number)
      for (const [name, kind] of fields) writeField(writer, kind, values[name]!)
      writer.setUint32At(start, writer.length - start - LENGTH_BYTES)
    },
    read(bytes, start, end) {
      const reader = new ByteReader(bytes, start + LENGTH_BYTES, end)
      const number = reader.uint8()
      const row = byNumber.get(number)
      if (row === undefined) throw bytesError('BYTES_INVALID', `there is no frame ${number}`)
      const frame: Record<string, FieldValue> = { type: row.type }
      for (const [name, kind] of row.fields) frame[name] = readField(reader, kind)
      reader.finish()
      return frame as unknown as AnyFrame<Frames>
    },
  }
}

function writeField(writer: ByteWriter, kind: FieldKind, value: FieldValue): void {
  if (kind === 'uint8') writer.uint8(value as number)
  else if (kind === 'counter') writer.counter(value as number)
  else if (kind === 'rest') writer.bytes(value as Uint8Array)
  else if (typeof value === 'string' && value.length <= SHORT_TEXT_UNITS) {
    const at = writer.length
    writer.uint8(0)
    writer.setUint8At(at, writer.utf8(value))
  } else {
    const bytes = typeof value === 'string' ? encoder.encode(value) : (value as Uint8Array)
    writer.varint(bytes.length)
    writer.bytes(bytes)
  }
}

function readField(reader: ByteReader, kind: FieldKind): FieldValue {
  if (kind === 'uint8') return reader.uint8()
  if (kind === 'counter') return reader.counter()
  if (kind === 'rest') return reader.bytes(reader.remaining)
  const length = reader.varint()
  return kind === 'text' ? reader.utf8(length) : reader.bytes(length)
}
