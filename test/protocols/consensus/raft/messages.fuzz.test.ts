import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isFenbuError } from '../../../../src/platform/base/index.ts'
import {
  type Entry,
  encodeMembers,
  type Instant,
  type LogInput,
  type LogOutput,
  type Members,
  NOTHING_RECOVERED,
  type NodeId,
  type WriteId,
} from '../../../../src/protocols/consensus/index.ts'
import {
  decodeRaftMessage,
  encodeRaftMessage,
  RAFT_MESSAGES,
  Raft,
  type RaftMessage,
} from '../../../../src/protocols/consensus/raft/index.ts'
import { effort } from '../../../effort.ts'

const counter = fc.oneof(fc.nat(5), fc.nat(), fc.maxSafeNat())
const member = fc.record({
  id: fc.string({ minLength: 1, maxLength: 20 }),
  address: fc.string({ maxLength: 20 }),
})
const list = fc.array(member, { maxLength: 4 })
const members = fc.record({
  voters: list,
  outgoing: list,
  learners: list,
}) as unknown as fc.Arbitrary<Members>

const entries = fc
  .tuple(
    fc.nat(1000),
    fc.array(
      fc.record({
        type: fc.constantFrom('data', 'empty'),
        epoch: counter,
        wallMs: counter,
        leaseMs: counter,
        data: fc.uint8Array(),
      }),
      { maxLength: 4 },
    ),
    fc.option(members),
  )
  .map(([first, drawn, change]) => {
    const all = change ? [...drawn, { ...MEMBERS_ENTRY, data: encodeMembers(change) }] : drawn
    return all.map((entry, at) => ({ ...entry, index: first + at })) as unknown as Entry[]
  })

const MEMBERS_ENTRY = { type: 'members', epoch: 1, wallMs: 0, leaseMs: 0 }
const FIELDS = { counter, flag: fc.boolean(), members, entries }

/** One message of each type, with any values that its fields can hold. */
const messages = Object.entries(RAFT_MESSAGES).map(([type, spec]) => {
  const fields = Object.entries(spec.fields).map(([name, field]) => [name, FIELDS[field]] as const)
  const claim = 'claim' in spec ? { claim: fc.constant(spec.claim) } : {}
  const drawn = fc.record({ type: fc.constant(type), ...claim, ...Object.fromEntries(fields) })
  return [type, drawn as unknown as fc.Arbitrary<RaftMessage>] as const
})

/** What was read says the same when it is sent on; all else is refused with a typed error. */
function expectReadOrRefused(bytes: Uint8Array): RaftMessage | undefined {
  try {
    const message = decodeRaftMessage(bytes)
    expect(decodeRaftMessage(encodeRaftMessage(message))).toEqual(message)
    return message
  } catch (error) {
    if (!isFenbuError(error, 'CONSENSUS_MESSAGE_INVALID')) throw error
    return undefined
  }
}

describe('messages between nodes', () => {
  test.each(messages)('%s comes out as it went in, or is refused for what cannot be true', (_type, drawn) => {
    fc.assert(
      fc.property(drawn, (message) => {
        const read = expectReadOrRefused(encodeRaftMessage(message))
        if (read) expect(read).toEqual(message)
      }),
      { numRuns: 100 },
    )
  })

  test.each(messages)('%s with bytes changed or cut off is read or refused', (_type, drawn) => {
    fc.assert(
      fc.property(drawn, fc.nat(), fc.nat(255), fc.nat(), (message, at, byte, cut) => {
        const bytes = encodeRaftMessage(message).slice()
        bytes[at % bytes.length] = byte
        expectReadOrRefused(bytes)
        expectReadOrRefused(bytes.subarray(0, cut % bytes.length))
      }),
      { numRuns: 100 },
    )
  })

  const append = {
    type: 'AppendEntries',
    term: 2,
    prevLogIndex: 4,
    prevLogTerm: 1,
    leaderCommit: 0,
    round: 1,
    entries: [],
  }
  test.each([
    ['a term without elections', { ...append, term: 0 }],
    ['a term above the limit', { ...append, term: 2 ** 50 }],
    ['an entry of a later term', { ...append, prevLogTerm: 3 }],
    ['an entry without a term', { ...append, prevLogTerm: 0 }],
    ['a gap in the entries', { ...append, entries: [entryOf(6, 1)] }],
    ['epochs that go back', { ...append, entries: [entryOf(5, 2), entryOf(6, 1)] }],
  ])('with %s are refused', (_what, message) => {
    const bytes = encodeRaftMessage(message as unknown as RaftMessage)
    expect(() => decodeRaftMessage(bytes)).toThrow(
      expect.objectContaining({ code: 'CONSENSUS_MESSAGE_INVALID' }),
    )
  })
})

describe('a node survives any message', () => {
  const from = fc.constantFrom('n2', 'n3', 'n4') as unknown as fc.Arbitrary<NodeId>
  const few = fc.nat(5)
  /** Small numbers, which fit together now and then, and contradict each other otherwise. */
  const append = fc
    .record({
      term: few,
      prevLogIndex: few,
      prevLogTerm: few,
      leaderCommit: few,
      round: few,
      epochs: fc.array(few),
    })
    .map(({ epochs, ...fields }) => {
      const entries = epochs.sort().map((epoch, at) => entryOf(fields.prevLogIndex + 1 + at, epoch))
      return { type: 'AppendEntries', ...fields, entries } as unknown as RaftMessage
    })
  const any = fc.oneof({ arbitrary: append, weight: 10 }, ...messages.map(([, drawn]) => drawn))

  test.each([
    ['a follower', []],
    ['a leader', ['PreVoteGranted', 'VoteGranted']],
  ])('%s', (_role, votes) => {
    fc.assert(
      fc.property(fc.array(fc.tuple(from, any), { maxLength: 30 }), (received) => {
        const node = new AloneNode()
        node.wait()
        for (const type of votes)
          node.receive('n2' as NodeId, { type, term: votes.indexOf(type) } as RaftMessage)
        expect(node.raft.status().role).toBe(votes.length > 0 ? 'leader' : 'candidate')
        for (const [peer, message] of received) node.receive(peer, message)
        node.wait()
      }),
      { numRuns: Math.ceil(400 * effort) },
    )
  })
})

/** A node of a group of three whose disk works, and whose messages go nowhere. */
class AloneNode {
  readonly #writes: WriteId[] = []
  #nowMs = 0
  readonly raft: Raft

  constructor() {
    const voters = ['n1', 'n2', 'n3'].map((id) => ({ id: id as NodeId, address: '' }))
    const firstMembers = { voters, outgoing: [], learners: [] }
    this.raft = new Raft({ id: 'n1' as NodeId, incarnation: 1, firstMembers }, NOTHING_RECOVERED)
  }

  /** Long enough to stand for election. */
  wait(): void {
    for (let i = 0; i < 60; i++) {
      this.#nowMs += 20
      this.#step({ type: 'tick', now: this.#now })
    }
  }

  receive(from: NodeId, message: RaftMessage): void {
    this.#step({ type: 'message', from, now: this.#now, message })
  }

  get #now(): Instant {
    return { monotonicMs: this.#nowMs, wallMs: this.#nowMs }
  }

  #step(input: LogInput<RaftMessage>): void {
    this.raft.step(input, this.#out)
    while (this.#writes.length > 0) this.raft.step({ type: 'written', id: this.#writes.shift()! }, this.#out)
  }

  readonly #out: LogOutput<RaftMessage> = {
    persist: ({ id }) => void this.#writes.push(id),
    sendNow: () => undefined,
    sendAfter: () => undefined,
    committed: () => undefined,
    proposalEnded: () => undefined,
    answerRead: () => undefined,
    readRejected: () => undefined,
    readLog: () => undefined,
    sendSnapshot: () => undefined,
    installSnapshot: () => undefined,
    membersChanged: () => undefined,
    dropped: () => undefined,
    trace: () => undefined,
  }
}

function entryOf(index: number, epoch: number): Entry {
  return { type: 'empty', index, epoch, wallMs: 0, leaseMs: 0, data: new Uint8Array() } as unknown as Entry
}
