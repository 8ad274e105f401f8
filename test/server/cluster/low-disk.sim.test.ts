import { expect, test } from 'vitest'
import { ReplicaRun } from './simulation.ts'

const KIB = 1024

test('a replica on the reserve of its disk takes snapshots early, and so keeps accepting entries', async () => {
  const run = new ReplicaRun(1, 2 ** 20)
  // Without an early snapshot, the disk is full before the first regular one.
  const { replica, machine, wal, failures } = await run.open({ snapshotAfterBytes: 128 * KIB })
  run.leaveFree(78 * KIB)
  for (let entry = 0; entry < 200; entry++) {
    await run.until(replica.propose(new TextEncoder().encode('x'.repeat(KIB))))
    // The state stays small, like a znode that is overwritten.
    machine.texts = []
    await run.idle(100)
  }
  expect(wal.status().bytes).toBeLessThan(128 * KIB)
  expect(failures).toEqual([])
})
