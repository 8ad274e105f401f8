// A device is one login of a user, through all the session ids that it gets. While a request moves it from one session to the
// next, its device record stands in for it in the user's index. docs/internals/sessions.md has the protocol.
import { endingOf, isTombstone, TOMBSTONE_MS, tombstone } from './ending.ts'
import type { SessionRecord } from './record.ts'

/** Handles in a device record. Each of several parallel regenerations adds one. */
const HANDLES_MAX = 16

/** A user on one device. */
export interface Login {
  readonly userKey: string
  readonly device: string
}

/** The device of a session, a tombstone or a device record. A first session does not store it: its key is the device's id. */
export function deviceOf(key: string, record: SessionRecord | undefined): string {
  return record?.owner?.device ?? endingOf(record).device ?? key
}

/** Undefined for a record without a user. */
export function loginOf(key: string, record: SessionRecord | undefined): Login | undefined {
  const owner = record?.owner
  return owner && { userKey: owner.key, device: owner.device ?? key }
}

/**
 * Creates or extends a device record. It is a tombstone with an owner, so the user's index lists it and no reader takes it
 * for a session. A revocation ends it like a session, which removes the owner for good.
 */
export function renewDevice(
  current: SessionRecord | undefined,
  { userKey, device }: Login,
  added: readonly string[],
  nowMs: number,
): SessionRecord {
  if (current && current.owner === undefined) return current

  const handles = [...new Set([...(endingOf(current).handles ?? []), ...added])].slice(-HANDLES_MAX)
  const retainUntilMs = Math.max(current?.retainUntilMs ?? 0, nowMs + TOMBSTONE_MS)
  // The index entry outlasts the record, also where clocks differ.
  const owner = { key: userKey, sinceMs: nowMs, indexedUntilMs: retainUntilMs + TOMBSTONE_MS, device }
  return { ...tombstone(retainUntilMs, { device, handles }), owner }
}

/** True for a device record that no revocation has ended. */
export function isDeviceRecord(record: SessionRecord): boolean {
  return isTombstone(record) && record.owner !== undefined
}

/** True if a device record lets its device log in again. A missing one does not: the session ended before a request left it. */
export function isActiveDevice(record: SessionRecord | undefined, nowMs: number): boolean {
  return record?.owner !== undefined && record.retainUntilMs > nowMs
}
