// Takes backups while one client for each kind of data keeps changing it. Each restored server must have a state that
// the client passed through between the start and the end of the backup.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { below, chance, seededRandom } from '../../sim/simulator/random.ts'
import { connect as connectTree } from '../../src/coordination/index.ts'
import { connect as connectIds } from '../../src/id/index.ts'
import { connect } from '../../src/index.ts'
import { connect as connectMap } from '../../src/kv/client/index.ts'
import { createBackup, restoreBackup, startServer, verifyBackup } from '../../src/server/index.ts'
import { range } from './backup-workload.ts'
import { loopbackHosts } from './cluster/processes/hosts.ts'

const timeoutMs = 60_000
const KEYS = range(0, 8).map((n) => `key-${n}`)
const END = 'end'
const bytesOf = (text) => new TextEncoder().encode(text)
const textOf = (bytes) => bytes && new TextDecoder().decode(bytes)
/** Most bodies are small, and some fill a page of the broker. */
const bodyOf = (n) => `${n}`.padEnd(n % 5 === 0 ? 70_000 : 200, '.')

/** Starts a standalone server, or a cluster if `consensus` is given. */
async function startServers(folders, addresses, consensus) {
  return await Promise.all(
    folders.map(async (data, i) => {
      const server = await startServer({
        data,
        port: Number(addresses[i].split(':')[1]),
        managementPort: 0,
        mq: { memoryBytes: 2 ** 16 },
        ...(consensus && { cluster: { members: addresses, consensus, onProblem: () => undefined } }),
      })
      onTestFinished(() => server.close())
      return server
    }),
  )
}

async function openKinds({ url, managementPort }, hasMap) {
  const app = await connect(url, { timeoutMs })
  const [tree, ids] = [connectTree(url), connectIds(url)]
  const map = hasMap ? connectMap(url, { timeoutMs }) : undefined
  const ap = (type) => app.kv(type, { consistency: 'ap', type })
  const [cp, counter, set, register, apMap] = [app.kv('cp'), ...['counter', 'set', 'register', 'map'].map(ap)]
  const vhost = async (method, name) => {
    const headers = { authorization: `Basic ${btoa('guest:guest')}` }
    const response = await fetch(`http://127.0.0.1:${managementPort}/api/vhosts/${name}`, { method, headers })
    const text = await response.text()
    if (!response.ok && response.status !== 404) throw new Error(`${method} ${name}: ${text}`)
    return response.ok
  }
  const drain = async (name) => {
    const [queue, bodies] = [app.queue(name), []]
    await queue.send(END)
    const consumer = await queue.consume(async (body) => void bodies.push(body))
    await expect.poll(() => bodies.at(-1) === END).toBe(true)
    await consumer.close()
    bodies.pop()
    const numbers = bodies.map((body) => Number.parseInt(body, 10))
    expect(bodies.every((body, i) => body === bodyOf(numbers[i]))).toBe(true)
    return numbers
  }
  await tree.ensure('/tree')
  await tree.ensure('/sessions')
  await Promise.all([cp.get('any', { timeoutMs }), app.queue('ready').send(END)])

  const patient = { timeoutMs }
  const keyed = {
    znodes: {
      put: (key, value, exists) => tree[exists ? 'set' : 'create'](`/tree/${key}`, bytesOf(value)),
      delete: (key) => tree.delete(`/tree/${key}`),
      get: async (key) =>
        (await tree.exists(`/tree/${key}`)) && textOf((await tree.get(`/tree/${key}`)).data),
    },
    cp: {
      put: (key, value) => cp.put(key, value, { ...patient, ...(value % 2 && { ttlMs: 3_600_000 }) }),
      delete: (key) => cp.delete(key, patient),
      get: async (key) => (await cp.get(key, patient))?.value,
    },
    'AP map': {
      put: (key, value) => apMap.put(key, value, patient),
      delete: (key) => apMap.delete(key, patient),
      get: (key) => apMap.get(key, patient),
    },
    'AP set': {
      isSet: true,
      put: (key) => set.add(key, patient),
      delete: (key) => set.delete(key, patient),
      get: (key) => set.has(key, patient),
    },
    'virtual hosts': {
      isSet: true,
      put: (key) => vhost('PUT', key),
      delete: (key) => vhost('DELETE', key),
      get: (key) => vhost('GET', key),
    },
    ...(map && {
      'key-value store': {
        put: (key, value) => map.put(key, bytesOf(value)),
        delete: (key) => map.delete(key),
        get: async (key) => textOf((await map.get(key))?.value),
      },
    }),
  }
  // After step n, each of these has the state n.
  const counted = {
    'AP counter': { step: () => counter.increment(1, patient), read: () => counter.get(patient) },
    'AP register': {
      step: (n) => register.set(n, patient),
      read: async () => (await register.get(patient)) ?? 0,
    },
    backlog: {
      step: (n) => app.queue('backlog').send(bodyOf(n)),
      async read() {
        const numbers = await drain('backlog')
        expect(numbers).toEqual(range(1, numbers.length + 1))
        return numbers.length
      },
    },
  }
  const [strict, segment] = [ids.strict('strict'), ids.segment('segment')]
  const rising = {
    'strict id': async () => BigInt(await strict.take(patient)),
    'segment id': async () => BigInt(await segment.take(patient)),
    async 'fencing token'() {
      await using lock = await app.lock('lock')
      return lock.token.value
    },
    zxid: async () =>
      (await tree.create('/sessions/n-', bytesOf(''), { mode: 'ephemeral-sequential' })).stat.czxid,
  }
  const close = () => Promise.all([app.close(), tree.close(), ids.close(), map?.close()])
  onTestFinished(close)
  return { app, tree, keyed, counted, rising, drain, close }
}

/** Runs `step` again and again. `states[n]` is the state after step n; the last one may not be acknowledged yet. */
function keepChanging(first, plan, isRunning) {
  const writer = { states: [first], acknowledged: 0, failure: undefined }
  writer.done = (async () => {
    while (isRunning()) {
      const { state, step } = plan(writer.states.length, writer.states.at(-1))
      writer.states.push(state)
      await step()
      writer.acknowledged++
    }
  })().catch((error) => {
    writer.failure = error
  })
  return writer
}

function planOf(kind, random) {
  return (n, before) => {
    const index = below(random, KEYS.length)
    const exists = before[index] !== null
    const value = exists && chance(random, 0.4) ? null : (kind.isSet ?? `${n}`)
    const step = () => (value === null ? kind.delete(KEYS[index]) : kind.put(KEYS[index], value, exists))
    return { state: before.with(index, value), step }
  }
}

/**
 * `source` is the consensus protocol of a cluster of three, or undefined for a standalone server. `targets` has the
 * protocol and the number of members into which each backup is restored.
 */
export async function backUpUnderLoad({ seed, source, targets }) {
  const folder = await mkdtemp(join(tmpdir(), 'fenbu-backup-load-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const foldersOf = (name, addresses) => addresses.map((_, i) => join(folder, `${name}-${i}`))
  const random = seededRandom(seed)
  const { addresses } = await loopbackHosts(source ? 3 : 1)
  const servers = await startServers(foldersOf('source', addresses), addresses, source)
  const live = await openKinds(servers[0], source !== undefined)

  let isRunning = true
  onTestFinished(() => {
    isRunning = false
  })
  const [writers, highest, delivered] = [{}, {}, new Set()]
  const start = (name, first, plan) => {
    writers[name] = keepChanging(first, plan, () => isRunning)
  }
  const count = (name, step) => start(name, 0, (n) => ({ state: n, step: () => step(n) }))
  for (const [name, kind] of Object.entries(live.keyed))
    start(
      name,
      KEYS.map(() => null),
      planOf(kind, random.split(name)),
    )
  for (const [name, { step }] of Object.entries(live.counted)) count(name, step)
  for (const [name, take] of Object.entries(live.rising))
    count(name, async () => {
      highest[name] = await take()
      // Segment ids come from memory, and would starve the other writers.
      await new Promise(setImmediate)
    })
  await live.app.queue('work').consume(async (body) => void delivered.add(Number.parseInt(body, 10)))
  count('work', (n) => live.app.queue('work').send(bodyOf(n)))

  const ofWriters = (read) =>
    Object.fromEntries(Object.entries(writers).map(([name, writer]) => [name, read(writer)]))
  const backups = []
  for (const round of targets.keys()) {
    const goals = ofWriters(({ acknowledged }) => acknowledged + 5 + below(random, 5))
    for (const [name, writer] of Object.entries(writers)) {
      await expect.poll(() => writer.failure !== undefined || writer.acknowledged >= goals[name]).toBe(true)
      if (writer.failure) throw writer.failure
    }
    const file = join(folder, `${round}.backup`)
    const from = ofWriters(({ acknowledged }) => acknowledged)
    const { warnings } = await createBackup(file, { servers: [addresses[below(random, addresses.length)]] })
    expect(warnings).toEqual([])
    backups.push({ file, from, to: ofWriters(({ states }) => states.length), delivered: new Set(delivered) })
  }
  isRunning = false
  for (const writer of Object.values(writers)) {
    await writer.done
    if (writer.failure) throw writer.failure
  }
  await live.close()
  await Promise.all(servers.map((server) => server.close()))

  for (const [round, { file, from, to, delivered }] of backups.entries()) {
    const { consensus, members = 1 } = targets[round]
    const about = (name) => `${name} in backup ${round} of seed ${seed}`
    const { addresses } = await loopbackHosts(members)
    const data = foldersOf(`restored-${round}`, addresses)
    await verifyBackup(file)
    await restoreBackup(file, {
      data,
      ...(consensus && { cluster: addresses, consensus }),
      ledger: join(folder, 'ledger'),
      newLedger: round === 0,
    })
    const servers = await startServers(data, addresses, consensus)
    const restored = await openKinds(servers[below(random, members)], source !== undefined)
    const expectState = (name, state) =>
      expect(writers[name].states.slice(from[name], to[name]), about(name)).toContainEqual(state)
    for (const [name, { get }] of Object.entries(restored.keyed))
      expectState(name, await Promise.all(KEYS.map(async (key) => (await get(key)) || null)))
    for (const [name, { read }] of Object.entries(restored.counted)) expectState(name, await read())
    const queued = new Set(await restored.drain('work'))
    const lost = range(1, from.work + 1).filter((n) => !queued.has(n) && !delivered.has(n))
    expect([lost, [...queued].filter((n) => n >= to.work)], about('work')).toEqual([[], []])
    expect((await restored.tree.children('/sessions')).children, about('ephemeral znodes')).toEqual([])
    for (const [name, take] of Object.entries(restored.rising)) {
      const next = await take()
      expect(next, about(name)).toBeGreaterThan(highest[name])
      highest[name] = next
    }
    await restored.close()
    await Promise.all(servers.map((server) => server.close()))
    for (const path of [file, ...data]) await rm(path, { recursive: true })
  }
}
