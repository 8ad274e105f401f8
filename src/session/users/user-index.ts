import { deviceOf } from '../core/index.ts'
import { type Records, UNREADABLE, type Versioned } from '../records/records.ts'

/** Calls in flight at once when all records of a user are read or written. */
const BATCH = 16

/** A record that a user's index lists: a session, a device record, or one that no longer is the user's. */
export interface Entry extends Versioned {
  readonly key: string
  readonly device: string
}

/** Reads all records of a user's index, and that of `alsoKey` if it is the user's. */
export async function entriesOf(records: Records, userKey: string, alsoKey?: string): Promise<Entry[]> {
  const listed = await records.keysOf(userKey)
  const unlistedKey = alsoKey !== undefined && !listed.includes(alsoKey) ? alsoKey : undefined

  const entries: Entry[] = []
  await inBatches(unlistedKey === undefined ? listed : [...listed, unlistedKey], async (key) => {
    const stored = await records.read(key, UNREADABLE)
    if (stored && (key !== unlistedKey || stored.record.owner?.key === userKey))
      entries.push({ ...stored, key, device: deviceOf(key, stored.record) })
  })
  return entries
}

export async function inBatches<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  for (let at = 0; at < items.length; at += BATCH) await Promise.all(items.slice(at, at + BATCH).map(work))
}
