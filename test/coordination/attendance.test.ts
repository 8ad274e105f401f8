import { expect, it } from 'vitest'
import type { LogAccess, Session } from '../../src/coordination/core/index.ts'
// Past the door: what a server tells its leader is between the two.
import { Attendance, type Attendant, readReport } from '../../src/coordination/core/serving/attendance.ts'
import { visitingSession } from '../../src/coordination/core/session.ts'
import { ManualTime } from './manual-time.ts'

const NO_ANSWER = (): void => undefined

it('tells the leader whom it heard from before a snapshot took the place of its sessions', () => {
  const time = new ManualTime()
  const reports: (readonly bigint[])[] = []
  const tellLeader = (data: Uint8Array): void => void reports.push(readReport(data).sessionIds)
  const attendant: Attendant = {
    reigns: NO_ANSWER,
    serves: NO_ANSWER,
    present: () => [],
    outOfTouch: NO_ANSWER,
  }
  const attendance = new Attendance(
    { clock: time, timers: time },
    { epoch: 0, reign: undefined, tellLeader } as unknown as LogAccess,
    1,
    attendant,
  )
  attendance.start()
  const session = (id: bigint): Session => visitingSession(id, new Uint8Array(16), 4_000)
  attendance.heardFrom(session(7n))
  attendance.heardFrom(session(8n))
  attendance.replaced((id) => (id === 7n ? session(7n) : undefined))
  time.advance(250)
  expect(reports).toEqual([[], [7n]])
  attendance.stop()
})
