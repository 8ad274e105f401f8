import { expect, onTestFinished, test } from 'vitest'
import { seededRandom, VirtualTime } from '../../../sim/simulator/index.ts'
import { clusterError } from '../../../src/server/cluster/errors.ts'
import { Reconciler } from '../../../src/server/cluster/peers/membership/reconciler.ts'

/** `a b2 | c` has the voters a and b, b at its second address, and the learner c. */
function parse(text) {
  const [voters, learners = []] = text
    .split('|')
    .map((part) => (part.match(/\w+/g) ?? []).map((address) => ({ id: address[0], address })))
  return { voters, outgoing: [], learners }
}

const format = (members) => members.map(({ address }) => address).join(' ')

function groupOf(text, role = 'follower') {
  const group = {
    members: parse(text),
    changes: [],
    status: () => ({ role, leader: 'a', members: group.members }),
    readBarrier: async () => 1,
    changeMembers: async (voters, learners) => {
      group.members = { voters, outgoing: [], learners }
      group.changes.push(learners.length > 0 ? `${format(voters)} | ${format(learners)}` : format(voters))
    },
  }
  return group
}

/** Starts the reconciler of member a. */
function reconcile(first, replica, down = '') {
  const time = new VirtualTime()
  const state = { down, problems: [], polls: 0, onPoll: () => undefined }
  const reconciler = new Reconciler({
    nodeId: 'a',
    world: { clock: time.clock, timers: time.timers, random: seededRandom('reconciler') },
    name: 'mq',
    replica,
    first,
    poll: async (members) => {
      state.polls++
      state.onPoll()
      return new Set(members.map(({ id }) => id).filter((id) => !state.down.includes(id)))
    },
    warn: (problem) => void state.problems.push(problem),
  })
  reconciler.start()
  onTestFinished(() => reconciler.close())
  const run = async () => {
    for (let timers = 0; timers < 20; timers++) {
      time.runNext()
      await new Promise(setImmediate)
    }
  }
  return Object.assign(state, { run })
}

test.each([
  ['an add that left a learner', 'a b', 'a | b', '', ['a b']],
  ['an add that did not reach the group', 'a b', 'a', '', ['a | b', 'a b']],
  ['a removal', 'a b', 'a b c', 'c', ['a b']],
  ['the removal of a learner', 'a b', 'a b | c', 'c', ['a b']],
  ['a move', 'a b c2', 'a b c', '', ['a b c2']],
  ['the move of a learner', 'a b2', 'a | b', '', ['a | b2', 'a b2']],
  ['a removal while a new member is down', 'a b d', 'a b c | d', 'd', ['a b | d']],
  ['no change whose voters have no live majority', 'a b', 'a b c', 'b', []],
  ['no add before the first group has it', 'a | b', 'a', '', []],
])('a group completes %s', async (_, first, present, down, changes) => {
  const group = groupOf(present)
  await reconcile(groupOf(first), group, down).run()
  expect(group.changes).toEqual(changes)
})

test('a group that has the members polls nobody', async () => {
  const state = reconcile(groupOf('a b c'), groupOf('c b a'))
  await state.run()
  expect(state.polls).toBe(0)
})

test('only its leader promotes a learner of the first group, once that responds, and reports the wait', async () => {
  const [leader, follower] = [groupOf('a | b', 'leader'), groupOf('a | b')]
  await reconcile(follower, follower).run()
  const state = reconcile(leader, leader, 'b')
  await state.run()
  expect(state.problems).toEqual([expect.stringMatching(/group mq is incomplete: .*no response from b/)])
  state.down = ''
  await state.run()
  expect([leader.changes, follower.changes]).toEqual([['a b'], []])
})

test('a learner that is removed while it is polled is not promoted', async () => {
  const first = groupOf('a | b', 'leader')
  const state = reconcile(first, first)
  state.onPoll = () => Object.assign(first, { members: parse('a') })
  await state.run()
  expect(first.changes).toEqual([])
})

test('a long snapshot transfer is not reported as a problem, by the member that requested it or by the others', async () => {
  for (const answer of [
    () => new Promise(() => undefined),
    () => Promise.reject(clusterError('CLUSTER_REJECTED', 'busy')),
  ]) {
    const state = reconcile(groupOf('a b'), { ...groupOf('a | b'), changeMembers: answer })
    await state.run()
    expect(state.polls).toBeGreaterThan(0)
    expect(state.problems).toEqual([])
  }
})
