import { ObjectIds, UuidV7, uuidV4 as uuidV4Of } from './core/index.ts'
import { randomWords } from './random-words.ts'

export {
  ID_ERRORS,
  type IdErrorCode,
  type IdForm,
  type IdForms,
  type ObjectIdParts,
  type SnowflakeLayout,
  type SnowflakeParts,
  splitObjectId,
  splitUuid,
} from './core/index.ts'
export * from './deprecated.ts'
export type { FixedWorkerOptions } from './fixed-worker.ts'
export type { Ids, IdsStatus, NamedIdsStatus, ReadyIds, TakeOptions } from './ids.ts'
export { type InspectedId, inspectId } from './inspect.ts'
export type { IdOptions, SegmentIdOptions, SnowflakeOptions } from './options.ts'
export { SnowflakeIds } from './snowflake-ids.ts'
export { connect, fixedSnowflakes, IdSources } from './sources.ts'

const random = randomWords()
const uuids = new UuidV7(random)
const objectIds = new ObjectIds(random)

/** A UUID of version 7: its time first, so that they sort by it; those of one process in order. Needs nobody. */
export function uuidV7(): string {
  return uuids.next(Date.now())
}

/** A UUID of version 4: nothing but chance. */
export function uuidV4(): string {
  return uuidV4Of(random)
}

/** An ObjectId as MongoDB's drivers make them, 24 hexadecimal digits. */
export function objectId(): string {
  return objectIds.next(Date.now())
}
