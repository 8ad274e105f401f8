export { ByteReader } from './byte-reader.ts'
export { ByteWriter } from './byte-writer.ts'
export { copyOf } from './copy.ts'
export { crc32 } from './crc32.ts'
export { BYTES_ERRORS, type BytesErrorCode, bytesError } from './errors.ts'
export {
  type AnyFrame,
  type FieldKind,
  type FrameCodec,
  type FrameOf,
  type FrameTable,
  frameCodec,
} from './frame-table.ts'
export { readText } from './text.ts'
