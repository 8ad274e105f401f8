import { expect, it } from 'vitest'
import type { Session } from '../../../src/protocols/zookeeper/internal.ts'
import { readOnlySession } from '../../../src/protocols/zookeeper/session.ts'
import type { LogAccess } from '../../../src/server/coordination/core/index.ts'
// Uses internals, because the reports between a member and its leader are not visible to clients.
import {
  readReport,
  ServingLease,
  type ServingLeaseOwner,
} from '../../../src/server/coordination/core/serving/serving-lease.ts'
import { ManualTime } from '../../coordination/manual-time.ts'

const NO_ANSWER = (): void => undefined

it('reports the sessions that were active before a snapshot replaced the state', () => {
  const time = new ManualTime()
  const reports: (readonly bigint[])[] = []
  const reportToLeader = (data: Uint8Array): void => void reports.push(readReport(data).sessionIds)
  const attendant: ServingLeaseOwner = {
    leadershipChanged: NO_ANSWER,
    leaseRenewed: NO_ANSWER,
    connectedSessions: () => [],
    leaseExpired: NO_ANSWER,
  }
  const lease = new ServingLease(
    { clock: time, timers: time },
    { epoch: 0, reign: undefined, reportToLeader } as unknown as LogAccess,
    1,
    attendant,
  )
  lease.start()
  const session = (id: bigint): Session => readOnlySession(id, new Uint8Array(16), 4_000)
  lease.touch(session(7n))
  lease.touch(session(8n))
  lease.replaced((id) => (id === 7n ? session(7n) : undefined))
  time.advance(250)
  expect(reports).toEqual([[], [7n]])
  lease.stop()
})
