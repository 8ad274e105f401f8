import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { NOTHING_RECOVERED } from '../../../src/protocols/consensus/index.ts'
import {
  acceptedEntries,
  decodeBallots,
  decodeVoteRun,
  multiPaxosCodec,
} from '../../../src/protocols/consensus/multi-paxos/index.ts'
import { decodeZabEpochs, zabCodec } from '../../../src/protocols/consensus/zab/index.ts'
import { CONSENSUS_PROTOCOLS } from '../../../src/server/member/consensus-protocols.ts'

const FIXTURES = JSON.parse(readFileSync(new URL('fixtures/formats.json', import.meta.url), 'utf8'))
const fixture = (name: string) => Uint8Array.from(Buffer.from(FIXTURES[name], 'hex'))
const value = { type: 'data', index: 5, epoch: 2, wallMs: 7, leaseMs: 9, data: Uint8Array.of(0x61) }

test.each([
  ['ZAB hard state', decodeZabEpochs, { acceptedEpoch: 3, currentEpoch: 2 }],
  [
    'ZAB PROPOSE',
    (bytes) => zabCodec.decode(bytes),
    { type: 'PROPOSE', epoch: 3, commitIndex: 4, entries: [value] },
  ],
  ['Multi-Paxos hard state', decodeBallots, { promised: 3, lastTried: 2 }],
  ['Multi-Paxos journal record', decodeVoteRun, { ballot: 3, values: [value] }],
  [
    'Multi-Paxos Promise',
    (bytes) => multiPaxosCodec.decode(bytes),
    { type: 'Promise', claim: 'durable', ballot: 4, fromSlot: 5, nextSlot: 0, votes: [{ ballot: 3, value }] },
  ],
])('the fixture of a %s is read', (name, decode, expected) => {
  expect(decode(fixture(name))).toEqual(expected)
})

test.each([
  ['raft', 'ZAB hard state'],
  ['raft', 'Multi-Paxos hard state'],
  ['zab', 'Multi-Paxos hard state'],
  ['paxos', 'ZAB hard state'],
])('%s does not start on a %s', (name, state) => {
  const setup = {
    id: 'a',
    incarnation: 1,
    firstMembers: { voters: [{ id: 'a', address: '' }], outgoing: [], learners: [] },
  }
  expect(() =>
    CONSENSUS_PROTOCOLS[name].createLog(setup, { ...NOTHING_RECOVERED, hardState: fixture(state) }),
  ).toThrow(expect.objectContaining({ code: 'CONSENSUS_STATE_UNREADABLE' }))
})

test.each(['zab', 'paxos'])('%s does not start outside its member list', (name) => {
  const setup = { id: 'b', incarnation: 1, firstMembers: { voters: [{ id: 'a', address: '' }] } }
  expect(() => CONSENSUS_PROTOCOLS[name].createLog(setup, NOTHING_RECOVERED)).toThrow(
    expect.objectContaining({ code: 'OPTION_INVALID' }),
  )
})

test('a restore of Multi-Paxos takes the votes that continue the log, and none after a hole', () => {
  const journal = { firstIndex: 1, records: [fixture('Multi-Paxos journal record')] }
  const after = (index: number) =>
    acceptedEntries({
      ...NOTHING_RECOVERED,
      snapshotIndex: index,
      snapshotEpoch: 2,
      lastIndex: index,
      journal,
    })
  expect([after(3), after(4), after(5)]).toEqual([[], [value], []])
})
