export { AntiEntropy, type AntiEntropyInput, type AntiEntropyOutput } from './ap/anti-entropy.ts'
export { type ApCommand, type ApUpdate, writeApCommand } from './ap/commands.ts'
export { ApMachine, type ApOutput, type ApResult } from './ap/machine.ts'
export { type ApMessage, decodeApMessage, encodeApMessage } from './ap/messages.ts'
export { decodeDots, encodeDots, includesAll, joined, type VersionVector } from './ap/version-vector.ts'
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
} from './cp/commands.ts'
export { Freshness } from './cp/freshness.ts'
export { CpMachine, type CpOutput } from './cp/machine.ts'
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
export { choiceAt } from './fields.ts'
export { type MapCommand, type MapCommandOf, writeMapCommand } from './map-commands.ts'
export { MapMachine, type MapOutput } from './map-machine.ts'
export { type DataRecord, decodeRecords, encodeRecords, type KeyRange, type Page } from './page.ts'
export type { ReadLevel } from './read-level.ts'
export type { MapEntry } from './versioned-map.ts'
