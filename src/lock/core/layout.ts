import { lockError } from './errors.ts'
import type { RecordStore } from './records.ts'

/**
 * Records the id layout of a worker-id space on first use, and fails with `LOCK_LAYOUT_DIFFERS` for any other layout
 * later. Worker ids keep ids unique only if all generators, past and present, put them into the same bits.
 */
export async function agreeOnLayout(records: RecordStore, space: string, layout: string): Promise<void> {
  const key = `layout:${space}`
  let found = await records.load(key)
  if (found === undefined && (await records.store(key, layout, undefined)) !== undefined) return
  found ??= await records.load(key)
  if (found === undefined)
    throw lockError('LOCK_UNREACHABLE', `${key}: the record could neither be created nor read`)
  if (found.text !== layout)
    throw lockError(
      'LOCK_LAYOUT_DIFFERS',
      `the ids of ${space} have the layout "${found.text}", and the layout "${layout}" could repeat them; keep the first, or use another name`,
    )
}
