import { describe, expect, test } from 'vitest'
import { decideBootstrap, type NewServer } from '../../../src/server/cluster/peers/bootstrap.ts'
import type { GroupReport, NodeReport } from '../../../src/server/cluster/peers/index.ts'

const SEEDS = ['a:1', 'b:1', 'c:1']
const CLUSTER = 'c'.repeat(32)

const newServer = (seed: string, nodeId = `id of ${seed}`): NewServer => ({
  nodeId,
  address: seed,
  seats: SEEDS,
})

function report(seed: string, fields: Partial<NodeReport> = {}): NodeReport {
  const nodeId = `id of ${seed}`
  return {
    clusterId: '',
    nodeId,
    address: seed,
    seats: SEEDS,
    founders: [],
    consensus: 'raft',
    groups: [],
    peers: [],
    ...fields,
  }
}

function groupOf(...voters: readonly { readonly id: string; readonly address: string }[]): GroupReport {
  const indices = { epoch: 1, lastIndex: 1, commitIndex: 1, appliedIndex: 1 }
  return {
    name: 'kv',
    role: 'leader',
    leader: 'x',
    ...indices,
    voters,
    outgoing: [],
    learners: [],
    ignored: {},
  }
}

type Answer = NodeReport | readonly [seed: string, error: Error]

function answersOf(...answers: readonly Answer[]): Map<string, NodeReport | Error> {
  const found = new Map<string, NodeReport | Error>()
  for (const answer of answers)
    if ('address' in answer) found.set(answer.address, answer)
    else found.set(...answer)
  return found
}

describe('servers without data', () => {
  test('independently bootstrap the same cluster once all seeds respond', () => {
    const verdicts = SEEDS.map((seed) =>
      decideBootstrap(
        newServer(seed),
        answersOf(...SEEDS.filter((other) => other !== seed).map((other) => report(other))),
      ),
    )
    expect(verdicts[0]).toEqual({
      membership: {
        clusterId: expect.stringMatching(/^[0-9a-f]{32}$/),
        founders: SEEDS.map((address) => ({ id: `id of ${address}`, address })),
      },
    })
    expect(verdicts[1]).toEqual(verdicts[0])
    expect(verdicts[2]).toEqual(verdicts[0])
  })

  test('wait while a seed is missing, because it may be the only one with data', () => {
    const missing = new Error('nothing listens at c:1')
    expect(decideBootstrap(newServer('a:1'), answersOf(report('b:1'), ['c:1', missing]))).toEqual({
      waiting: [expect.stringContaining('nothing listens at c:1')],
    })
  })

  test('join a cluster that lists them as initial members', () => {
    const founders = SEEDS.map((address) => ({ id: `id of ${address}`, address }))
    const running = report('b:1', { clusterId: CLUSTER, founders })
    expect(decideBootstrap(newServer('a:1'), answersOf(running, report('c:1')))).toEqual({
      membership: { clusterId: CLUSTER, founders },
    })
  })

  test('join a running cluster that has added them, and learn the members from it', () => {
    const groups = [groupOf({ id: 'id of a:1', address: 'a:1' })]
    expect(
      decideBootstrap(newServer('a:1'), answersOf(report('b:1', { clusterId: CLUSTER, groups }))),
    ).toEqual({
      membership: { clusterId: CLUSTER, founders: [] },
    })
  })

  test('never replace a member whose data directory is lost, and name the commands that do', () => {
    const groups = [groupOf({ id: 'lost', address: 'a:1' })]
    const verdict = decideBootstrap(
      newServer('a:1'),
      answersOf(report('b:1', { clusterId: CLUSTER, groups })),
    )
    expect(verdict).toEqual({
      waiting: [
        expect.stringMatching(
          /member lost at a:1.*cannot act as that member.*cluster remove lost.*cluster add a:1/,
        ),
      ],
    })
  })
})

describe('bootstrap fails with an explanation', () => {
  const explained = (answers: Map<string, NodeReport | Error>, what: RegExp): void =>
    expect(() => decideBootstrap(newServer('a:1'), answers)).toThrow(
      expect.objectContaining({ code: 'CLUSTER_MISCONFIGURED', message: expect.stringMatching(what) }),
    )

  test('when the folders of two clusters are mixed', () => {
    const other = report('c:1', { clusterId: 'd'.repeat(32) })
    explained(answersOf(report('b:1', { clusterId: CLUSTER }), other), /b:1 belongs to cluster c+, c:1 to d+/)
  })

  test('when a data folder was copied', () => {
    explained(
      answersOf(report('b:1', { nodeId: 'id of a:1' }), report('c:1')),
      /a:1 and b:1 are the same server/,
    )
  })

  test('when servers were given different lists', () => {
    explained(answersOf(report('b:1', { seats: ['a:1', 'b:1'] }), report('c:1')), /same list/)
  })
})

describe('a new server on ZAB', () => {
  const decide = (restoreId: string | undefined, fields: Partial<NodeReport>) => () =>
    decideBootstrap(
      { ...newServer('a:1'), consensus: { name: 'zab', hasFixedMembers: true, restoreId } },
      answersOf(report('b:1', { consensus: 'zab', restoreId }), report('c:1', fields)),
    )

  test('bootstraps with seeds of the same protocol and the same restore', () => {
    expect(decide('r1', { consensus: 'zab', restoreId: 'r1' })()).toHaveProperty('membership')
  })

  test.each([
    ['runs Paxos', undefined, { consensus: 'paxos' }, 'CLUSTER_CONSENSUS_DIFFERS'],
    ['is empty although this server is restored', 'r1', { consensus: 'zab' }, 'CLUSTER_MISCONFIGURED'],
    ['comes from another restore', 'r1', { consensus: 'zab', restoreId: 'r2' }, 'CLUSTER_MISCONFIGURED'],
    [
      'runs a cluster without it',
      undefined,
      { consensus: 'zab', clusterId: CLUSTER },
      'CLUSTER_MEMBERS_FIXED',
    ],
  ])('refuses a seed that %s', (_what, restoreId, fields, code) => {
    expect(decide(restoreId, fields)).toThrow(expect.objectContaining({ code }))
  })
})
