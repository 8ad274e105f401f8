import { expect, test } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import {
  type LogStatus,
  NO_MEMBERS,
  type NodeId,
  type ProposalEnd,
  type RequestId,
} from '../../../src/protocols/consensus/index.ts'
import { AppliedIndex } from '../../../src/server/cluster/applied-index.ts'
import type { GroupPeers } from '../../../src/server/cluster/index.ts'
import { Proposals, type ReplicaProposalEnd } from '../../../src/server/cluster/proposals.ts'

/** A node `a` that follows or leads, and what its leader would answer. */
function node(leader: string | undefined, epoch = 3) {
  const time = new VirtualTime()
  const applied = new AppliedIndex(10)
  const asked: ((end: ProposalEnd) => void)[] = []
  const proposed: unknown[] = []
  const ends: ReplicaProposalEnd[] = []
  let requests = 1
  const status = { role: 'follower', leader, epoch, lastIndex: 10, commitIndex: 10, members: NO_MEMBERS }
  const proposals = new Proposals(
    time.clock,
    {
      applied,
      nextRequest: () => requests++ as RequestId,
      status: () => status as unknown as LogStatus,
      input: (input) => void proposed.push(input),
      reported: (_data, end) => end({ type: 'committed', index: applied.value }),
    },
    {
      self: 'a' as NodeId,
      isReachable: () => true,
      isStalled: () => false,
      forward: (_leader: NodeId, _request: unknown, ended: (end: ProposalEnd) => void) =>
        asked.push(ended) > 0,
    } as unknown as GroupPeers,
  )
  const ended = (end: ReplicaProposalEnd): void => void ends.push(end)
  const pass = (ms: number): void => {
    time.after(ms, () => undefined)
    time.runNext()
    proposals.tick()
  }
  return { proposals, applied, asked, proposed, ends, ended, pass }
}

const wish = { type: 'propose', data: new Uint8Array(1) } as const

test('a change that the leader committed ends once it is applied here', () => {
  const { proposals, applied, asked, ends, ended } = node('b')
  proposals.ask(wish, ended)
  asked[0]!({ type: 'committed', index: 12 as never })
  expect(ends).toEqual([])
  applied.advance(12)
  applied.notify()
  expect(ends).toEqual([{ type: 'committed', index: 12 }])
})

/** A leader, and the acknowledgements that a follower has received for its proposals. */
function askedByMember(count: number) {
  const leader = node('a')
  for (let i = 0; i < count; i++) leader.proposals.askForPeer({ ...wish, epoch: 3 }, leader.ended)
  const commit = (id: number): void =>
    leader.proposals.end(id as RequestId, { type: 'committed', index: (10 + id) as never })
  return { ...leader, commit, heard: () => leader.ends.map(({ type }) => type) }
}

test('committed proposals of a follower are acknowledged together, at the next tick', () => {
  const { commit, heard, pass } = askedByMember(2)
  commit(1)
  commit(2)
  expect(heard()).toEqual([])
  pass(25)
  pass(25)
  expect(heard()).toEqual(['committed', 'committed'])
})

test('a rejected proposal is answered at once, after the committed ones', () => {
  const { proposals, commit, heard } = askedByMember(2)
  commit(1)
  proposals.end(2 as RequestId, { type: 'rejected', reason: 'no room' })
  expect(heard()).toEqual(['committed', 'rejected'])
})

test('a report is acknowledged at once, because no entry confirms it', () => {
  const { proposals, ended, ends } = node('a')
  proposals.askForPeer({ ...wish, type: 'report', epoch: 3 }, ended)
  expect(ends).toEqual([{ type: 'committed', index: 10 }])
})

test('a member with many committed proposals gets its acknowledgements before the next tick', () => {
  const { commit, heard } = askedByMember(256)
  for (let id = 1; id <= 256; id++) commit(id)
  expect(heard()).toHaveLength(256)
})

test('a leader that stops sends its pending acknowledgements', () => {
  const { proposals, commit, heard } = askedByMember(1)
  commit(1)
  proposals.endAll('closed')
  expect(heard()).toEqual(['committed'])
})

test('without a leader, a proposal fails and is not sent', () => {
  const { proposals, ended, asked } = node(undefined)
  expect(() => proposals.ask(wish, ended)).toThrow(expect.objectContaining({ code: 'CLUSTER_NO_LEADER' }))
  expect(asked).toEqual([])
})

test('a leader rejects a request of an earlier epoch, which its sender has abandoned', () => {
  const { proposals, ended, ends, proposed } = node('a', 5)
  proposals.askHere({ ...wish, epoch: 4 }, ended)
  expect([ends[0]?.type, proposed]).toEqual(['rejected', []])
  proposals.askHere({ ...wish, epoch: 5 }, ended)
  expect(proposed).toHaveLength(1)
})

test('a proposal whose response is lost is final once a later leader has begun', () => {
  const { proposals, asked, ends, ended, pass } = node('b')
  proposals.ask(wish, ended)
  asked[0]!({ type: 'unknown', reason: 'the connection broke' })
  pass(1_000)
  proposals.reached(3)
  expect(ends, 'its own leader may still have it').toEqual([])
  proposals.reached(4)
  expect(ends).toEqual([{ type: 'unknown', reason: expect.any(String), isFinal: true }])
})

test('a proposal whose response is lost has an unknown outcome if the leader does not change', () => {
  const { proposals, asked, ends, ended, pass } = node('b')
  proposals.ask(wish, ended)
  asked[0]!({ type: 'unknown', reason: 'the connection broke' })
  pass(4_000)
  expect(ends).toEqual([{ type: 'unknown', reason: expect.any(String) }])
})

test('a pending proposal has an unknown outcome after a snapshot has replaced the state', () => {
  const { proposals, ends, ended } = node('b')
  proposals.ask(wish, ended)
  proposals.replaced()
  expect(ends).toEqual([{ type: 'unknown', reason: expect.any(String) }])
})
