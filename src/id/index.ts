import { ObjectIds, UuidV7, uuidV4 as uuidV4Of } from './core/index.ts'
import { randomWords } from './random-words.ts'

export { isFenbuError } from '../platform/base/index.ts'
export {
  type IdErrorCode,
  type IdForm,
  type IdForms,
  type ObjectIdParts,
  type SnowflakeLayout,
  type SnowflakeParts,
  splitObjectId,
  splitUuid,
} from './core/index.ts'
export type { FixedWorkerOptions } from './fixed-worker.ts'
export type { Ids, IdsStatus, NamedIdsStatus, ReadyIds, TakeOptions } from './ids.ts'
export { type InspectedId, inspectId } from './inspect.ts'
export type { IdOptions, SegmentIdOptions, SnowflakeOptions } from './options.ts'
export { SnowflakeIds } from './snowflake-ids.ts'
export { connect, fixedSnowflakes, IdSources } from './sources.ts'

const random = randomWords()
const uuids = new UuidV7(random)
const objectIds = new ObjectIds(random)

/**
 * Returns a version 7 UUID. These sort by time, and increase within one process unless its clock is set back by more
 * than 10 s. Needs no engine.
 */
export function uuidV7(): string {
  return uuids.next(Date.now())
}

/** Returns a random (version 4) UUID. */
export function uuidV4(): string {
  return uuidV4Of(random)
}

/** Returns a MongoDB ObjectId as 24 hexadecimal digits. */
export function objectId(): string {
  return objectIds.next(Date.now())
}
