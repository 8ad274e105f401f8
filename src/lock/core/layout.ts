import { lockError } from './errors.ts'
import type { RecordStore } from './records.ts'

/**
 * The first layout that anybody names for a space is its layout for ever. Worker numbers keep ids apart only if all put them
 * into the same bits, also those who made the ids of last year. Fails with `LOCK_LAYOUT_DIFFERS`.
 */
export async function agreeOnLayout(records: RecordStore, space: string, layout: string): Promise<void> {
  const key = `layout:${space}`
  let found = await records.load(key)
  if (found === undefined && (await records.store(key, layout, undefined)) !== undefined) return
  found ??= await records.load(key)
  if (found === undefined) throw lockError('LOCK_UNREACHABLE', `${key}: it was neither written nor there`)
  if (found.text !== layout)
    throw lockError(
      'LOCK_LAYOUT_DIFFERS',
      `the ids of ${space} have the layout "${found.text}", and with "${layout}" they could come twice: keep that, or take another name`,
    )
}
