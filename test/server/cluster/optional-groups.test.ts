import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { seededRandom, VirtualTime } from '../../../sim/simulator/index.ts'
import { nodeTaskWorld } from '../../../src/platform/host/index.ts'
import { storedGroups } from '../../../src/server/cluster/peers/index.ts'
import { storeGroups } from '../../../src/server/cluster/peers/optional/groups-file.ts'
import { OptionalGroups } from '../../../src/server/cluster/peers/optional/optional-groups.ts'
import { openDataFolder } from '../../../src/server/directory/data-folder.ts'

async function newFolder() {
  const path = await mkdtemp(join(tmpdir(), 'fenbu-groups-'))
  const folder = await openDataFolder(path)
  onTestFinished(async () => {
    await folder.close()
    await rm(path, { recursive: true, force: true })
  })
  return folder
}

/** Servers that reach each other by function calls. A member without a server announces no optional groups. */
function clusterOf(...ids) {
  const cluster = {
    ids,
    world: nodeTaskWorld,
    problems: [],
    servers: new Map(),
    opened: new Map(),
    beforeReturn: async (_from) => undefined,
  }
  const start = async (id, files?) => {
    const groups = new OptionalGroups({
      nodeId: id,
      files: files ?? (await newFolder()).files,
      world: cluster.world,
      supported: ['mq'],
      members: () => ({ voters: cluster.ids.map((id) => ({ id, address: id })), outgoing: [], learners: [] }),
      readBarrier: async () => undefined,
      reportOf: async (member) => {
        await cluster.servers.get(member.id)?.loaded
        const optionalGroups = cluster.servers.get(member.id)?.report()
        await cluster.beforeReturn(id)
        return { optionalGroups }
      },
      warn: (problem) => void cluster.problems.push(problem),
      failed: (error) => expect.unreachable(String(error)),
    })
    onTestFinished(() => groups.close())
    cluster.servers.set(id, groups)
    return groups
  }
  const open = (id) =>
    cluster.servers.get(id).openWhenSupported('mq', async (first) => {
      cluster.opened.set(id, first?.voters.map((voter) => voter.id).join() ?? 'joins')
    })
  return Object.assign(cluster, { start, open })
}

test('a group is created only when all current members support it, and a later member joins it', async () => {
  const cluster = clusterOf('a', 'b', 'c')
  const a = await cluster.start('a')
  await cluster.start('b')
  cluster.open('a')
  await a.refresh()
  expect(a.awaited('mq')).toEqual([{ id: 'c', address: 'c' }])
  expect(cluster.opened.size).toBe(0)
  await cluster.start('d')
  cluster.ids = ['a', 'b', 'd']
  await a.refresh()
  cluster.ids = ['a', 'b', 'd', 'e']
  await cluster.start('e')
  for (const id of ['b', 'e']) {
    cluster.open(id)
    await cluster.servers.get(id).refresh()
  }
  expect(Object.fromEntries(cluster.opened)).toEqual({ a: 'a,b,d', b: 'a,b,d', e: 'joins' })
})

test('a membership change during the creation does not lead to two lists of initial members', async () => {
  const cluster = clusterOf('a', 'b', 'c')
  const [a, b] = await Promise.all(['a', 'b', 'c', 'd'].map((id) => cluster.start(id)))
  // Server a stalls after all members have answered it, and before it stores the group.
  const resume = await new Promise((stalled) => {
    const resumes = []
    cluster.beforeReturn = (from) =>
      from !== 'a'
        ? undefined
        : new Promise((resolve) => {
            if (resumes.push(resolve) === 2) stalled(() => resumes.map((one) => one()))
          })
    cluster.open('a')
  })
  cluster.ids = ['a', 'b', 'd']
  cluster.open('b')
  await b.refresh()
  expect(cluster.opened.size).toBe(0)
  resume()
  await a.refresh()
  await b.refresh()
  expect(Object.fromEntries(cluster.opened)).toEqual({ a: 'a,b,c', b: 'a,b,c' })
})

test('an attempt that does not end in time is reported, and polling goes on after it', async () => {
  const time = new VirtualTime()
  const cluster = clusterOf('a', 'b')
  cluster.world = { clock: time.clock, timers: time.timers, random: seededRandom('groups') }
  await cluster.start('a')
  const resume = await new Promise((stalled) => {
    cluster.beforeReturn = () => new Promise(stalled)
    cluster.open('a')
  })
  time.runNext()
  expect(cluster.problems).toEqual([expect.stringMatching(/^cannot create the groups mq: .* 30000 ms/)])
  cluster.beforeReturn = () => undefined
  await cluster.start('b')
  resume()
  await time.run(() => new Promise(setImmediate), 1)
  await expect.poll(() => cluster.opened.get('a')).toBe('a,b')
})

test('a stored group opens without any other member', async () => {
  const { files } = await newFolder()
  await storeGroups(files, { mq: [{ id: 'a', address: 'a' }] })
  const cluster = clusterOf('a', 'b', 'c')
  const a = await cluster.start('a', files)
  cluster.open('a')
  await a.refresh()
  expect(cluster.opened.get('a')).toBe('a')
})

test('groups.json of format 1 is read, and a damaged or newer one is refused', async () => {
  const { files, path } = await newFolder()
  const text = await readFile(new URL('fixtures/groups-1.json', import.meta.url), 'utf8')
  const read = (content) => writeFile(join(path, 'groups.json'), content).then(() => storedGroups(files))
  expect(await read(text)).toEqual({ mq: [{ id: '5f0c8a9e2b7d4c11', address: '127.0.0.1:7431' }] })
  for (const damaged of [text.replace('7431', '7432'), text.slice(0, 20), 'null', text.replace(/1/, '2')])
    await expect(read(damaged)).rejects.toMatchObject({ code: 'CLUSTER_GROUPS_CORRUPT' })
})
