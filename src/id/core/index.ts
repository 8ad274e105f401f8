export { ID_ERRORS, type IdErrorCode, idError } from './errors.ts'
export { ID_FORMATS, ID_FORMS, type IdForm, type IdFormat, type IdForms } from './forms.ts'
export { type ObjectIdParts, ObjectIds, splitObjectId } from './object-id.ts'
export { SEAL_KEYS_MAX, Seal, type SealKey } from './seal.ts'
export { countOf, type IdRange, Segment, type SegmentOptions } from './segment.ts'
export { SNOWFLAKE_DEFAULTS, Snowflake, type WorkerTime } from './snowflake.ts'
export {
  bitsOf,
  joinStep,
  NUMBER_BITS,
  NUMBER_LAYOUT,
  resolveLayout,
  SNOWFLAKE_LAYOUT,
  type SnowflakeLayout,
  type SnowflakeParts,
  splitSnowflake,
} from './snowflake-layout.ts'
export type { Uint64 } from './uint64.ts'
export { type RandomWord, splitUuid, UuidV7, uuidV4 } from './uuid.ts'
