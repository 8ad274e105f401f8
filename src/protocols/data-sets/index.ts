export {
  CONSISTENCIES,
  type Consistency,
  MAP_FRAMES,
  type MapFrame,
  type MapFrameOf,
  type MapFrames,
  type MapResult,
  readMapFrame,
  writeMapFrame,
} from './client-frames.ts'
export { compareKeys } from './compare-keys.ts'
export {
  type CpCommand,
  cpCommandCodec,
  decodeOperations,
  encodeOperations,
  type WriteOperation,
  type WriteResult,
} from './cp-commands.ts'
export {
  type ApReport,
  DATA_FRAMES,
  type DataFrame,
  type DataFrameOf,
  levelFields,
  levelOf,
  readDataFrame,
  type ServerReport,
  writeDataFrame,
} from './data-frames.ts'
export * from './data-limits.ts'
export { KV_ERRORS, type KvErrorCode, kvError } from './errors.ts'
export { choiceAt, decodeList, encodeList, hashOf, readString, writeString } from './fields.ts'
export { type DataRecord, decodeRecords, encodeRecords, type KeyRange, type Page, pageOf } from './page.ts'
export type { ReadLevel } from './read-level.ts'
export {
  type Dot,
  decodeDots,
  EMPTY_VECTOR,
  encodeDots,
  includes,
  includesAll,
  joined,
  readDot,
  readVector,
  sequenceIn,
  type VersionVector,
  writeDot,
  writeVector,
} from './version-vector.ts'
