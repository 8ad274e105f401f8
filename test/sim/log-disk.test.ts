import { expect, it } from 'vitest'
import { LogDisk } from '../../sim/models/replicated-log/log-disk.ts'

it('shows a checker each journal record once, also one that the same sync has discarded', () => {
  const [first, second] = [Uint8Array.of(1), Uint8Array.of(2)]
  const disk = new LogDisk()
  disk.write({ type: 'write', write: { id: 1, entries: [], journal: { records: [first] } } })
  disk.write({
    type: 'write',
    write: { id: 2, entries: [], journal: { records: [second], truncateUpTo: 1 } },
  })
  expect(disk.journal).toEqual([second])
  expect(disk.copy().takeNewRecords()).toEqual([first, second])
  expect(disk.takeNewRecords()).toEqual([first, second])
  expect(disk.takeNewRecords()).toEqual([])
})
