import { expect, it } from 'vitest'
import { CHANGES_MAX, type Change, Changes } from '../../src/protocols/zookeeper/operations/changes.ts'

it('unread changes are buffered up to a limit, and then become one missed event', async () => {
  const changes = new Changes('/a', () => {})
  for (let i = 0; i <= CHANGES_MAX; i++) changes.push({ type: 'created', path: `/a/${i}` })
  changes.push({ type: 'deleted', path: '/a/0' })
  changes.end()
  const read: Change[] = []
  for await (const change of changes) read.push(change)
  expect(read).toEqual([
    { type: 'missed', path: '/a' },
    { type: 'deleted', path: '/a/0' },
  ])
})
