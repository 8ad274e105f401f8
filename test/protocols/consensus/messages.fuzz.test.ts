import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import {
  decodeBallots,
  decodeVoteRun,
  MULTI_PAXOS_MESSAGES,
} from '../../../src/protocols/consensus/multi-paxos/index.ts'
import { decodeZabEpochs, ZAB_MESSAGES } from '../../../src/protocols/consensus/zab/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../../src/server/member/consensus-protocols.ts'
import { effort } from '../../effort.ts'
import { TestNode } from './test-node.ts'

/** A message of each type in the table, with values from `counter`. */
function messagesOf(table, counter) {
  const entry = fc.record({
    type: fc.constantFrom('data', 'empty'),
    epoch: counter,
    wallMs: counter,
    leaseMs: fc.constant(0),
    data: fc.uint8Array({ maxLength: 8 }),
  })
  const entries = fc
    .tuple(fc.nat(5), fc.array(entry, { maxLength: 3 }))
    .map(([first, drawn]) => drawn.map((one, at) => ({ ...one, index: first + at })))
  const zxid = fc.record({ epoch: counter, index: counter })
  const fields = {
    counter,
    flag: fc.boolean(),
    entries,
    state: fc.constantFrom('LOOKING', 'FOLLOWING', 'LEADING'),
    zxid,
    zxids: fc.array(zxid, { maxLength: 3 }),
    votes: fc.tuple(entries, counter).map(([values, ballot]) => values.map((value) => ({ ballot, value }))),
  }
  return Object.entries(table).map(([type, { claim, fields: types }]) =>
    fc.record({
      type: fc.constant(type),
      ...(claim && { claim: fc.constant(claim) }),
      ...Object.fromEntries(Object.entries(types).map(([name, field]) => [name, fields[field]])),
    }),
  )
}

const ANY_COUNTER = fc.oneof(fc.nat(5), fc.nat(), fc.maxSafeNat())
/** Messages that make n1 the leader, after its election timeout. */
const ELECTIONS = {
  zab: [
    {
      type: 'NOTIFICATION',
      state: 'LOOKING',
      round: 1,
      leader: 0,
      currentEpoch: 0,
      lastZxid: { epoch: 0, index: 0 },
    },
    'wait',
    { type: 'CEPOCH', acceptedEpoch: 0 },
    { type: 'ACKEPOCH', epoch: 1, isNew: true, currentEpoch: 0, history: [{ epoch: 0, index: 0 }] },
    { type: 'ACKLD', epoch: 1, index: 0 },
  ],
  paxos: [{ type: 'Promise', ballot: 1, fromSlot: 1, nextSlot: 0, votes: [] }],
}
/** Messages that make n1 a follower of n2. */
const FOLLOWINGS = {
  zab: [
    {
      type: 'NOTIFICATION',
      state: 'LEADING',
      round: 1,
      leader: 1,
      currentEpoch: 0,
      lastZxid: { epoch: 0, index: 0 },
    },
    { type: 'NEWEPOCH', epoch: 2 },
    { type: 'DIFF', epoch: 2, zxid: { epoch: 0, index: 0 } },
  ],
  paxos: [{ type: 'Commit', ballot: 2, chosenIndex: 0 }],
}

describe.each([
  ['zab', ZAB_MESSAGES],
  ['paxos', MULTI_PAXOS_MESSAGES],
])('the messages of %s', (name, table) => {
  const { codec } = CONSENSUS_PROTOCOLS[name]
  const anyMessage = fc.oneof(...messagesOf(table, ANY_COUNTER))

  function readOrRefused(bytes: Uint8Array) {
    try {
      const message = codec.decode(bytes)
      expect(codec.decode(codec.encode(message))).toEqual(message)
      return message
    } catch (error) {
      if (!isFenbuError(error, 'CONSENSUS_MESSAGE_INVALID')) throw error
      return undefined
    }
  }

  test('are decoded as they were encoded, or refused as impossible', () => {
    const decoded = new Set()
    const property = fc.property(anyMessage, (message) => {
      const read = readOrRefused(codec.encode(message))
      if (!read) return
      expect(read).toEqual(message)
      decoded.add(read.type)
    })
    fc.assert(property, { numRuns: 2_000 })
    expect([...decoded].sort()).toEqual(Object.keys(table).sort())
  })

  test('are decoded or refused with a typed error when bytes are changed or cut off', () => {
    const property = fc.property(anyMessage, fc.nat(), fc.nat(255), fc.nat(), (message, at, byte, cut) => {
      const bytes = codec.encode(message).slice()
      bytes[at % bytes.length] = byte
      readOrRefused(bytes)
      readOrRefused(bytes.subarray(0, cut % bytes.length))
    })
    fc.assert(property, { numRuns: Math.ceil(4_000 * effort) })
  })

  test('are refused by the other protocols', () => {
    const others = Object.values(CONSENSUS_PROTOCOLS).filter((other) => other.codec !== codec)
    const property = fc.property(anyMessage, (message) => {
      for (const other of others)
        expect(() => other.codec.decode(codec.encode(message))).toThrow(/has version/)
    })
    fc.assert(property, { numRuns: 50 })
  })

  test.each([
    ['follower', FOLLOWINGS[name]],
    ['leader', ELECTIONS[name]],
  ])('fail no assertion in a %s, in any order and from any sender', (role, opening) => {
    // Small numbers fit together now and then, and contradict each other otherwise.
    const message = fc.oneof({ arbitrary: fc.oneof(...messagesOf(table, fc.nat(4))), weight: 9 }, anyMessage)
    const received = fc.array(fc.tuple(fc.constantFrom('n2', 'n2', 'n3', 'n4'), message), {
      maxLength: 40,
      size: 'max',
    })
    const property = fc.property(received, (messages) => {
      const node = loneNode(name)
      node.wait(500)
      for (const step of opening)
        if (step === 'wait') node.wait(100)
        else node.receive('n2', step)
      expect(node.role()).toBe(role)
      for (const [from, one] of messages) node.receive(from, one)
      node.wait(1_200)
    })
    fc.assert(property, { numRuns: Math.ceil(200 * effort) })
  })
})

test('a damaged hard state or journal record is read or refused with a typed error', () => {
  const property = fc.property(
    fc.constantFrom(1, 0x41, 0x81),
    fc.uint8Array({ maxLength: 20, size: 'max' }),
    (version, rest) => {
      for (const decode of [decodeZabEpochs, decodeBallots, decodeVoteRun])
        try {
          decode(Uint8Array.of(version, ...rest))
        } catch (error) {
          expect(error).toMatchObject({ code: 'CONSENSUS_STATE_UNREADABLE' })
        }
    },
  )
  fc.assert(property, { numRuns: 300 })
})

/** A member of a group of three whose disk works, and whose messages go nowhere. */
function loneNode(name: string) {
  const ignore = () => undefined
  const firstMembers = {
    voters: ['n1', 'n2', 'n3'].map((id) => ({ id, address: '' })),
    outgoing: [],
    learners: [],
  }
  const node = new TestNode(
    { protocol: { name, shownState: () => [] }, id: 'n1', firstMembers, options: {} },
    { send: ignore, sendSnapshot: ignore, ended: ignore, readable: ignore, trace: ignore },
  )
  node.start()
  let nowMs = 0
  const step = (input) => {
    node.step({ ...input, now: { monotonicMs: nowMs, wallMs: nowMs } })
    while (node.chores.length > 0) node.work()
  }
  return {
    role: () => node.log.status().role,
    receive: (from, message) => step({ type: 'message', from, message }),
    wait(ms: number) {
      for (const untilMs = nowMs + ms; nowMs <= untilMs; nowMs += 20) step({ type: 'tick' })
    },
  }
}
