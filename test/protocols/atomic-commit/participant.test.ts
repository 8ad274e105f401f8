import { beforeEach, describe, expect, test } from 'vitest'
import {
  type Participant,
  type ParticipantOptions,
  type ParticipantRecord,
  type TransactionId,
  type TwoPhaseMessage,
  twoPhaseCommit,
  type Vote,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, WriteId } from '../../../src/protocols/consensus/index.ts'
import { Recorder } from './recorder.ts'

const [A, B, C] = ['a', 'b', 'c'] as readonly string[] as readonly [NodeId, NodeId, NodeId]
const participants = [A, B].map((node) => ({ node, incarnation: 1 }))
const bytes = new Uint8Array()

let out: Recorder
let core: Participant<TwoPhaseMessage>

function start(records: readonly ParticipantRecord[] = [], options: ParticipantOptions = {}): void {
  out = new Recorder()
  core = twoPhaseCommit.participant({ id: A, incarnation: 1, records, options })
}

function id(number: number, epoch = 1): TransactionId {
  return `c/${epoch}/${number}` as TransactionId
}

function hear(from: NodeId, message: TwoPhaseMessage): readonly string[] {
  return out.of(core, { type: 'message', from, nowMs: 0, message })
}

function prepare(transaction: TransactionId, openFrom = 1): readonly string[] {
  return hear(C, { type: 'prepare', transaction, participants, openFrom, work: bytes })
}

function vote(transaction: TransactionId, answer: Vote): readonly string[] {
  return out.of(core, { type: 'vote', transaction, vote: answer, undo: bytes, redo: bytes, nowMs: 0 })
}

beforeEach(() => start())

describe('a participant', () => {
  test('votes no above transactionsMax, and repeats that vote when capacity is free again', () => {
    start([], { transactionsMax: 1 })
    expect(prepare(id(1))).toEqual(['vote on c/1/1'])
    expect(prepare(id(2))).toEqual(['no to c'])
    vote(id(1), 'no')
    expect(prepare(id(2))).toEqual(['no to c'])
  })

  test('drops a PREPARE from the wrong coordinator, or one that does not list it as a participant', () => {
    const message = { type: 'prepare', transaction: id(1), openFrom: 1, work: bytes } as const
    for (const [from, others] of [
      [B, participants],
      [C, [{ node: B, incarnation: 1 }]],
    ] as const)
      expect(hear(from, { ...message, participants: others })).toEqual([
        'dropped: PREPARE from the wrong coordinator',
      ])
  })

  test('does no work for a transaction that its coordinator has closed, also in an earlier epoch', () => {
    expect(prepare(id(5), 4)).toEqual(['vote on c/1/5'])
    expect(prepare(id(3))).toEqual(['dropped: duplicate PREPARE'])
    expect(prepare(id(1, 2))).toEqual(['vote on c/2/1'])
    expect(prepare(id(6))).toEqual(['dropped: duplicate PREPARE'])
  })

  test('ignores an impossible COMMIT, and an ABORT from an unrelated node', () => {
    const commit = { type: 'commit', transaction: id(1), claim: 'durable' } as const
    const abort = { type: 'abort', transaction: id(1) } as const
    prepare(id(1))
    expect(hear(C, commit)).toEqual(['dropped: unexpected COMMIT'])
    vote(id(1), 'yes')
    expect(hear('x' as NodeId, commit)).toEqual(['dropped: unexpected COMMIT'])
    expect(hear('x' as NodeId, abort)).toEqual(['dropped: redundant ABORT'])
    expect(hear(C, abort)).toEqual(['abort c/1/1'])
    expect(hear(C, commit)).toEqual(['dropped: unexpected COMMIT'])
    expect(out.of(core, { type: 'applied', transaction: id(1) })).toEqual(['write ended', 'unlock c/1/1'])
    expect(hear(C, commit)).toEqual(['dropped: unexpected COMMIT'])
  })

  test('acknowledges a commit from before its crash, though a coordinator that had forgotten it has presumed an abort', () => {
    hear(C, { type: 'abort', transaction: id(1) })
    const commit = { type: 'commit', transaction: id(1), claim: 'durable' } as const
    expect(hear(C, commit)).toEqual([expect.stringMatching(/^acknowledge to c/)])
  })

  test('holds its locks until the decision is in force', () => {
    prepare(id(1))
    expect(vote(id(1), 'yes')).toEqual(['write prepared', 'yes to c after 1'])
    const commit = { type: 'commit', transaction: id(1), claim: 'durable' } as const
    expect(hear(C, commit)).toEqual(['write committed', 'acknowledge to c after 2'])
    expect(out.of(core, { type: 'written', id: 1 as WriteId })).toEqual([])
    expect(out.of(core, { type: 'written', id: 2 as WriteId })).toEqual(['commit c/1/1'])
    expect(out.of(core, { type: 'applied', transaction: id(1) })).toEqual(['write ended', 'unlock c/1/1'])
    expect(out.of(core, { type: 'applied', transaction: id(1) })).toEqual([
      'dropped: applied without a decision',
    ])
  })

  test('starts again from a log that was cut to what it needs', () => {
    for (const number of [1, 2, 3]) {
      prepare(id(number))
      vote(id(number), 'yes')
    }
    hear(C, { type: 'commit', transaction: id(2), claim: 'durable' })
    hear(C, { type: 'abort', transaction: id(3) })
    out.of(core, { type: 'applied', transaction: id(3) })
    const records = core.records()
    expect(records.map(({ type, transaction }) => `${type} ${transaction}`)).toEqual([
      'prepared c/1/1',
      'prepared c/1/2',
      'committed c/1/2',
    ])
    start(records)
    expect(core.status().inDoubt).toEqual([id(1)])
    expect(out.of(core, { type: 'written', id: 1 as WriteId })).toEqual(['commit c/1/2'])
  })

  test('bounds its tombstones: the older half then counts as late', () => {
    const count = 100_001
    for (let number = 1; number <= count; number++) hear(C, { type: 'abort', transaction: id(number) })
    expect(prepare(id(count))).toEqual(['no to c'])
    expect(prepare(id(1))).toEqual(['dropped: duplicate PREPARE'])
    expect(prepare(id(count + 1))).toEqual(['vote on c/1/100002'])
  })
})
