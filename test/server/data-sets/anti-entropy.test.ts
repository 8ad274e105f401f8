import { expect, it } from 'vitest'
import { ApReplicas } from './ap-replicas.ts'

it('an addition wins over a concurrent deletion, and a later deletion wins over both', () => {
  const replicas = new ApReplicas('a', 'b')
  replicas.write('a', 'set', 'x', 'true')
  replicas.run()
  replicas.isolated.add('b')
  replicas.write('b', 'set', 'x', 'true', 1)
  replicas.write('a', 'set', 'x', '', 2)
  replicas.isolated.clear()
  replicas.run()
  expect(replicas.values('set', 'x')).toEqual(['true', 'true'])
  replicas.write('a', 'set', 'x', '')
  replicas.run()
  expect(replicas.values('set', 'x')).toEqual([undefined, undefined])
})

it('clocks order only concurrent writes, and the discarded one is counted', () => {
  const replicas = new ApReplicas('a', 'b')
  const discarded = () =>
    Object.values(replicas.machines).map(({ state }) => state.set('s', 'map')!.discardedWrites)
  replicas.write('a', 'map', 'k', '"from the future"', 3_600_000)
  replicas.run()
  replicas.write('b', 'map', 'k', '"successor"', 5)
  replicas.run()
  expect([replicas.values('map', 'k'), discarded()]).toEqual([
    ['"successor"', '"successor"'],
    [0, 0],
  ])

  replicas.write('a', 'map', 'k', '"later"', 20)
  replicas.write('b', 'map', 'k', '"earlier"', 10)
  replicas.run()
  expect([replicas.values('map', 'k'), discarded()]).toEqual([
    ['"later"', '"later"'],
    [1, 1],
  ])
})

it('a tombstone stays until every member has it', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  replicas.write('a', 'map', 'k', '1')
  replicas.run()
  replicas.isolated.add('c')
  replicas.write('a', 'map', 'k', '')
  replicas.run(60_000)
  expect(replicas.tombstones()).toEqual([1, 1, 0])
  replicas.isolated.clear()
  replicas.run()
  expect(replicas.values('map', 'k')).toEqual([undefined, undefined, undefined])
  expect(Object.values(replicas.machines).map(({ state }) => state.bytes)).toEqual([0, 0, 0])
})

it('a removed member that returns brings back no deleted value, and keeps its own writes', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  // More than one command can remove.
  const keys = Array.from({ length: 5_100 }, (_, at) => `k${at}`)
  for (const key of keys) replicas.write('a', 'set', key, 'true')
  replicas.run()
  replicas.isolated.add('c')
  replicas.members = ['a', 'b']
  replicas.write('c', 'set', 'own', 'true')
  for (const key of keys) replicas.write('b', 'set', key, '')
  replicas.run()
  expect(replicas.tombstones()).toEqual([0, 0, 0])

  replicas.isolated.clear()
  replicas.members = ['a', 'b', 'c']
  replicas.run()
  for (const machine of Object.values(replicas.machines))
    expect(
      machine.list('s', 'set', { prefix: '', after: '', limit: 9 }).records.map(({ key }) => key),
    ).toEqual(['own'])
})

it('a purge by one replica does not make another send its whole state', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  for (let round = 0; round < 10; round++) {
    replicas.write('a', 'map', 'k', '1')
    replicas.write('a', 'map', 'k', '')
    replicas.deliver()
    // Only `a` knows that both others have the tombstone.
    replicas.nowMs += 250
    replicas.tick('a')
    replicas.deliver()
    replicas.write('a', 'counter', '', '1')
    replicas.deliver()
    replicas.write('b', 'counter', '', '1')
    replicas.run(250)
  }
  expect(replicas.values('counter', '')).toEqual(['20', '20', '20'])
  expect(replicas.sent.filter((message) => message.type === 'Delta' && message.isFull)).toEqual([])
})

it('the part of a transfer whose sender is lost reaches the others, once', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  replicas.isolated.add('b').add('c')
  for (const key of ['first', 'second', 'third', 'fourth'])
    replicas.write('a', 'map', key, '1'.repeat(200_000))
  replicas.run()
  replicas.isolated.delete('b')
  // `a` completes the transfer of its first write, and is lost after one part of the next.
  while (replicas.values('map', 'second')[1] === undefined) {
    replicas.nowMs += 250
    for (const member of ['a', 'b']) replicas.tick(member)
    for (let step = 0; step < 20 && replicas.values('map', 'second')[1] === undefined; step++)
      replicas.deliver(1)
  }
  replicas.isolated.clear()
  replicas.isolated.add('a')
  replicas.members = ['b', 'c']
  replicas.deliver()
  replicas.run()
  const [, b, c] = Object.values(replicas.machines)
  expect([b!.state.vector, c!.digest()]).toEqual([[{ replica: 'a', sequence: 1 }], b!.digest()])

  replicas.sent.length = 0
  replicas.write('b', 'counter', '', '1')
  replicas.run()
  expect(replicas.sent.flatMap((message) => (message.type === 'Delta' ? message.entries : []))).toHaveLength(
    1,
  )
})

it('a replica on an older disk gives no dot to a second write, and hands its writes over before it reports the rollback', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  replicas.write('b', 'counter', '', '1')
  const older = replicas.copyOf('b')
  replicas.isolated.add('c')
  replicas.write('b', 'counter', '', '10')
  replicas.run()
  // It first meets only the member that lacks the lost write too.
  replicas.isolated.clear()
  replicas.isolated.add('a')
  replicas.start('b', older)
  replicas.run()
  replicas.write('b', 'counter', '', '100')
  replicas.isolated.clear()
  while (replicas.rolledBack.length === 0 && replicas.nowMs < 60_000) replicas.run(250)
  expect([replicas.rolledBack, replicas.values('counter', '')[0]]).toEqual([['b'], '111'])
  replicas.run()
  expect(replicas.values('counter', '')).toEqual(['111', '111', '111'])
})

it('a replica on an older disk receives again what it had confirmed', () => {
  const replicas = new ApReplicas('a', 'b')
  replicas.write('a', 'counter', '', '7')
  replicas.run()
  replicas.start('b')
  replicas.run()
  expect([replicas.values('counter', ''), replicas.rolledBack]).toEqual([['7', '7'], []])
})

it.for([0, 1, 2, 3, 4, 5, 6, 100])(
  'a replica on an older disk reuses no dot of an interrupted transfer, %i steps after its start',
  (steps) => {
    const replicas = new ApReplicas('a', 'b')
    replicas.isolated.add('a')
    replicas.run()
    for (const key of ['first', 'second']) replicas.write('b', 'map', key, '1'.repeat(200_000))
    replicas.isolated.clear()
    replicas.tick('a')
    for (let step = 0; step < 20 && replicas.values('map', 'first')[0] === undefined; step++)
      replicas.deliver(1)
    replicas.isolated.add('b')
    replicas.deliver()
    replicas.start('b')
    replicas.isolated.clear()
    replicas.nowMs += 250
    replicas.tick('b')
    replicas.tick('a')
    replicas.deliver(steps)
    replicas.write('b', 'map', 'third', '3')
    replicas.run()
    const lengths = (key) => replicas.values('map', key).map((value) => value?.length)
    expect([lengths('first'), lengths('third')]).toEqual([
      [200_000, 200_000],
      [1, 1],
    ])
  },
)

it('a restart adds no replica id once all members have answered', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  for (let starts = 0; starts < 3; starts++) {
    replicas.start('b', replicas.copyOf('b'))
    replicas.run(500)
    replicas.write('b', 'counter', '', '1')
  }
  expect(replicas.machines['b']!.state.vector).toEqual([{ replica: 'b', sequence: 3 }])
})

it('a new member has not converged before it has the writes of the others', () => {
  const replicas = new ApReplicas('a')
  replicas.write('a', 'counter', '', '7')
  replicas.members = ['a', 'b']
  replicas.start('b')
  const hasConverged = () => replicas.protocols['b']!.lagOf('a', replicas.nowMs).hasConverged
  for (const member of ['b', 'a']) replicas.tick(member)
  for (let step = 0; step < 20 && replicas.values('counter', '')[1] === '0'; step++) {
    expect(hasConverged()).toBe(false)
    replicas.deliver(1)
  }
  replicas.run()
  expect(hasConverged()).toBe(true)
})

it('the lag of a member stays small under steady writes, and grows while it is cut off', () => {
  const replicas = new ApReplicas('a', 'b', 'c')
  const lags = () =>
    ['b', 'c'].map((member) => replicas.protocols['a']!.lagOf(member, replicas.nowMs).lagMs > 1_000)
  const writeFor = (forMs: number) => {
    for (let ms = 0; ms < forMs; ms += 250) {
      for (const member of replicas.members) replicas.write(member, 'counter', '', '1')
      replicas.run(250)
    }
  }
  writeFor(5_000)
  expect(lags()).toEqual([false, false])
  replicas.isolated.add('c')
  writeFor(2_000)
  expect(lags()).toEqual([false, true])
  replicas.isolated.clear()
  writeFor(2_000)
  expect(lags()).toEqual([false, false])
})
