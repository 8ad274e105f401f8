import { beforeEach, describe, expect, test } from 'vitest'
import {
  type Coordinator,
  type CoordinatorOptions,
  type CoordinatorRecord,
  type TransactionId,
  type TwoPhaseMessage,
  twoPhaseCommit,
} from '../../../src/protocols/atomic-commit/index.ts'
import type { NodeId, RequestId, WriteId } from '../../../src/protocols/consensus/index.ts'
import { Recorder } from './recorder.ts'

const [A, B] = ['a', 'b'] as readonly string[] as readonly [NodeId, NodeId]
const T1 = 'c/1/1' as TransactionId
const request = 1 as RequestId

let out: Recorder
let core: Coordinator<TwoPhaseMessage>

function start(records: readonly CoordinatorRecord[] = [], options: CoordinatorOptions = {}): void {
  out = new Recorder()
  core = twoPhaseCommit.coordinator({ id: 'c' as NodeId, records, options })
  out.of(core, { type: 'tick', nowMs: 0 })
  out.of(core, { type: 'written', id: 1 as WriteId })
}

function commit(...nodes: readonly NodeId[]): readonly string[] {
  out.of(core, { type: 'begin', request, nowMs: 0 })
  const branches = nodes.map((node) => ({ node, incarnation: 1, work: new Uint8Array() }))
  return out.of(core, { type: 'commit', transaction: T1, branches, nowMs: 0 })
}

function hear(from: NodeId, message: TwoPhaseMessage): readonly string[] {
  return out.of(core, { type: 'message', from, nowMs: 0, message })
}

const yes = { type: 'yes', transaction: T1, claim: 'durable' } as const
const acknowledge = { type: 'acknowledge', transaction: T1, claim: 'durable' } as const

beforeEach(() => start())

describe('a coordinator', () => {
  test('begins no more than it can remember', () => {
    start([], { transactionsMax: 1 })
    expect(out.of(core, { type: 'begin', request, nowMs: 0 })).toEqual(['begun c/1/1'])
    expect(out.of(core, { type: 'begin', request, nowMs: 0 })).toEqual([
      'rejected: too many transactions are in progress',
    ])
  })

  test('issues no transaction id before its epoch is durable, since a successor could reuse it', () => {
    core = twoPhaseCommit.coordinator({ id: 'c' as NodeId, records: [] })
    expect(out.of(core, { type: 'begin', request, nowMs: 0 })).toEqual(['write epoch'])
    expect(out.of(core.clone(), { type: 'refused', id: 1 as WriteId })).toEqual([
      'rejected: another coordinator has taken over',
    ])
    expect(out.of(core, { type: 'written', id: 1 as WriteId })).toEqual(['begun c/1/1'])
  })

  test('takes back a decision whose last agent has rolled back, and never one that is durable', () => {
    commit(A, B)
    for (const node of [A, B]) hear(node, yes)
    const [id, durable] = [2 as WriteId, core.clone()]
    expect(out.of(core, { type: 'rolled-back', id })).toMatchInlineSnapshot(`
      [
        "abort to a",
        "abort to b",
        "c/1/1 aborted: the last agent did not commit",
      ]
    `)
    expect(core.status()).toMatchObject({ undecided: [], unacknowledged: [] })
    out.of(durable, { type: 'written', id })
    expect(() => out.of(durable, { type: 'rolled-back', id })).toThrow('not durable')
  })

  test('aborts a transaction that times out while open, and one that the application aborts', () => {
    out.of(core, { type: 'begin', request, nowMs: 0 })
    expect(out.of(core, { type: 'tick', nowMs: 60_000 })).toEqual([
      'c/1/1 aborted: the commit was not requested in time',
    ])
    out.of(core, { type: 'begin', request, nowMs: 0 })
    const transaction = 'c/1/2' as TransactionId
    expect(out.of(core, { type: 'abort', transaction })).toEqual([
      'c/1/2 aborted: aborted by the application',
    ])
    expect(out.of(core, { type: 'abort', transaction })).toEqual(['dropped: abort after the decision'])
  })

  test('commits an empty transaction at once, and aborts one that lists a participant twice', () => {
    expect(commit()).toEqual(['c/1/1 committed'])
    start()
    expect(commit(A, A)).toEqual(['c/1/1 aborted: a participant is named twice'])
  })

  test('ignores duplicate votes and those of non-participants', () => {
    commit(A, B)
    expect(hear('x' as NodeId, yes)).toEqual(['dropped: unexpected vote'])
    expect(hear(A, yes)).toEqual([])
    expect(hear(A, yes)).toEqual(['dropped: unexpected vote'])
    expect(hear(B, yes)).toEqual(['write commit', 'commit to a after 2', 'commit to b after 2'])
  })

  test('does not report a transaction that it has not begun as aborted', () => {
    for (const id of ['c/1/1', 'c/2/1', 'd/1/1', 'c/0/1', 'nonsense'])
      expect(hear(A, { type: 'inquire', transaction: id as TransactionId, incarnation: 0 })).toEqual([
        'dropped: a transaction of another coordinator',
      ])
  })

  test('keeps a commit until every participant has acknowledged it, or an operator has removed that participant', () => {
    commit(A, B)
    for (const node of [A, B]) hear(node, yes)
    out.of(core, { type: 'written', id: 2 as WriteId })
    expect(hear(A, acknowledge)).toEqual([])
    expect(core.status().unacknowledged).toEqual([T1])
    expect(out.of(core, { type: 'forget-participant', node: B })).toEqual(['write end'])
    expect(core.status().unacknowledged).toEqual([])
  })

  test('starts again from a log that was cut to what it needs', () => {
    commit(A, B)
    for (const node of [A, B]) hear(node, yes)
    hear(A, acknowledge)
    const records = core.records()
    expect(records).toEqual([
      { type: 'epoch', epoch: 1 },
      { type: 'commit', transaction: T1, participants: [B] },
    ])
    start(records)
    expect(core.status()).toMatchObject({ epoch: 2, unacknowledged: [T1] })
  })
})
