import { expect, it } from 'vitest'
import { inNewProcess } from './cells.ts'
import { publicMembers } from './public-api.ts'

/** A reason names a member, or with `*` all members whose id begins in that way. */
const matches = (pattern, id) =>
  pattern.endsWith('*') ? id.startsWith(pattern.slice(0, -1)) : id === pattern

// This reads dist: run `npx tsc -b` first.
it('each table has a row or a reason for each of its places in the public API, and for nothing else', async () => {
  const tables = await inNewProcess((child) => child.ask('coverage', publicMembers()))
  expect(tables).not.toEqual([])

  for (const { name, places, covered, excused } of tables) {
    const withoutRow = places.filter((id) => !covered.includes(id))
    const missing = withoutRow.filter((id) => !excused.some((pattern) => matches(pattern, id)))
    const stale = [
      ...covered.filter((id) => !places.includes(id)),
      ...excused.filter((pattern) => !withoutRow.some((id) => matches(pattern, id))),
    ]
    expect.soft({ name, missing, stale }).toEqual({ name, missing: [], stale: [] })
  }
})
