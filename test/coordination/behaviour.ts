import { getEventListeners } from 'node:events'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  acl,
  type Change,
  type CoordinationClient,
  type CoordinationClientOptions,
  connect,
  type MultiError,
  operations,
  type WatchEvent,
} from '../../src/coordination/internal.ts'
import { isFenbuError } from '../../src/platform/base/index.ts'

/** A server of one engine, for the behaviour that all engines share. */
export interface Engine {
  readonly url: string
  /** Cuts every connection by ending the process or listener; the data stays. */
  kill(): Promise<void>
  /** Starts it again on the same data and address. */
  start(): Promise<void>
  stop(): Promise<void>
}

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text)
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)
const EMPTY = new Uint8Array(0)

/** The error a promise rejects with. */
async function failure(promise: Promise<unknown>): Promise<Error & { code: string; outcome: string }> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  if (!isFenbuError(error)) throw new Error(`expected a FenbuError, got ${String(error)}`)
  return error
}

/** A watch listener and the event that it will be called with. */
function watcher(): {
  readonly event: Promise<WatchEvent>
  watch(event: WatchEvent): void
  readonly count: number
} {
  let count = 0
  let resolve: (event: WatchEvent) => void = () => {}
  const event = new Promise<WatchEvent>((done) => {
    resolve = done
  })
  return {
    event,
    watch(seen) {
      count++
      resolve(seen)
    },
    get count() {
      return count
    },
  }
}

/** What any server of the ZooKeeper protocol does for our client. */
export function describeBehaviour(engineName: string, startEngine: () => Promise<Engine>): void {
  describe(`coordination on ${engineName}`, () => {
    let engine: Engine
    let client: CoordinationClient
    const opened: CoordinationClient[] = []
    let nextRoot = 0

    const open = (options?: CoordinationClientOptions, chroot = '', user = ''): CoordinationClient => {
      const made = connect(engine.url.replace('://', `://${user}`) + chroot, options)
      opened.push(made)
      return made
    }
    /** A node of its own for each test. */
    const root = async (): Promise<string> => {
      const path = `/behaviour-${nextRoot++}`
      await client.create(path, EMPTY)
      return path
    }

    beforeAll(async () => {
      engine = await startEngine()
      client = open()
      await client.ready({ timeoutMs: 20_000 })
    })

    afterAll(async () => {
      await Promise.all(opened.map((each) => each.close()))
      await engine?.stop()
    })

    it('opens a session without being asked to and says so', async () => {
      const fresh = open()
      expect(fresh.state).toBe('connecting')
      expect(fresh.session).toBeUndefined()
      await fresh.ready()
      expect(fresh.state).toBe('connected')
      expect(fresh.session).toMatchObject({ timeoutMs: 10_000, count: 1 })
      await fresh.close()
      expect(fresh.state).toBe('closed')
    })

    it('stores a created node with its stat', async () => {
      const path = `${await root()}/node`
      const created = await client.create(path, utf8('HHKB键盘'))
      expect(created.path).toBe(path)
      const { data, stat } = await client.get(path)
      expect(text(data)).toBe('HHKB键盘')
      expect(stat).toEqual(created.stat)
      expect(stat).toMatchObject({
        version: 0,
        cversion: 0,
        ephemeralOwner: 0n,
        dataLength: 10,
        childCount: 0,
      })
      expect(stat.mzxid).toBe(stat.czxid)
      expect(Math.abs(stat.ctimeMs - Date.now())).toBeLessThan(60_000)
    })

    it('takes empty data and paths in any language', async () => {
      const path = `${await root()}/键盘-é`
      await client.create(path, EMPTY)
      expect((await client.get(path)).data).toEqual(EMPTY)
    })

    it('refuses to create a node twice, or under a parent that is not there', async () => {
      const path = await root()
      expect(await failure(client.create(path, EMPTY))).toMatchObject({
        code: 'COORDINATION_NODE_EXISTS',
        outcome: 'not-executed',
      })
      expect(await failure(client.create(`${path}/a/b`, EMPTY))).toMatchObject({
        code: 'COORDINATION_NO_NODE',
      })
    })

    it('ensures a node with its parents, and leaves alone what is there', async () => {
      const path = await root()
      const node = `${path}/a/b/c`
      const ensured = await Promise.all(Array.from({ length: 5 }, () => client.ensure(node, utf8('first'))))
      expect(ensured.filter((created) => created)).toHaveLength(1)
      expect(await client.ensure(node, utf8('second'))).toBe(false)
      expect(text((await client.get(node)).data)).toBe('first')
      expect((await client.get(`${path}/a/b`)).data).toEqual(EMPTY)
      expect(await open({}, path).ensure('/a/d/e')).toBe(true)
      expect(await client.ensure('/')).toBe(false)
      expect(await failure(client.ensure(`${path}/x//y`))).toMatchObject({ code: 'OPTION_INVALID' })
      expect(await client.exists(`${path}/x`)).toBeUndefined()
      await client.create(`${path}/e`, EMPTY, { mode: 'ephemeral' })
      expect(await failure(client.ensure(`${path}/e/f`))).toMatchObject({
        code: 'COORDINATION_NO_CHILDREN_FOR_EPHEMERALS',
      })
    })

    it('refuses invalid paths', async () => {
      const path = await root()
      for (const wrong of [`${path}//a`, `${path}/./a`, `${path}/../a`, `${path}/a\u0001`])
        expect(await failure(client.create(wrong, EMPTY)), wrong).toMatchObject({
          code: expect.stringMatching(/COORDINATION_(BAD_ARGUMENTS|NO_NODE)/),
        })
      expect(await failure(client.create('relative', EMPTY))).toMatchObject({ code: 'OPTION_INVALID' })
    })

    it('numbers sequential nodes by their parent', async () => {
      const path = await root()
      const names: string[] = []
      for (let i = 0; i < 3; i++)
        names.push((await client.create(`${path}/n-`, EMPTY, { mode: 'persistent-sequential' })).path)
      expect(names).toEqual([`${path}/n-0000000000`, `${path}/n-0000000001`, `${path}/n-0000000002`])
      await client.delete(names[2]!)
      expect((await client.create(`${path}/m-`, EMPTY, { mode: 'ephemeral-sequential' })).path).toBe(
        `${path}/m-0000000003`,
      )
    })

    it('changes data only at the version that is named', async () => {
      const path = await root()
      expect(await client.set(path, utf8('one'))).toMatchObject({ version: 1 })
      expect(await client.set(path, utf8('two'), { version: 1 })).toMatchObject({ version: 2 })
      expect(await failure(client.set(path, utf8('three'), { version: 1 }))).toMatchObject({
        code: 'COORDINATION_BAD_VERSION',
      })
      expect(text((await client.get(path)).data)).toBe('two')
      expect(await failure(client.set(`${path}/none`, EMPTY))).toMatchObject({ code: 'COORDINATION_NO_NODE' })
    })

    it('deletes only leaves, and only at the version that is named', async () => {
      const path = await root()
      await client.create(`${path}/leaf`, EMPTY)
      expect(await failure(client.delete(path))).toMatchObject({ code: 'COORDINATION_NOT_EMPTY' })
      expect(await failure(client.delete(`${path}/leaf`, { version: 7 }))).toMatchObject({
        code: 'COORDINATION_BAD_VERSION',
      })
      await client.delete(`${path}/leaf`, { version: 0 })
      await client.delete(path)
      expect(await client.exists(path)).toBeUndefined()
      expect(await failure(client.delete(path))).toMatchObject({ code: 'COORDINATION_NO_NODE' })
    })

    it('lists children and counts their creations', async () => {
      const path = await root()
      for (const name of ['a', 'b', 'c']) await client.create(`${path}/${name}`, EMPTY)
      await client.delete(`${path}/b`)
      const { children, stat } = await client.children(path)
      expect([...children].sort()).toEqual(['a', 'c'])
      expect(stat).toMatchObject({ childCount: 2, cversion: 4 })
      expect(stat.pzxid > stat.mzxid).toBe(true)
    })

    it('counts the nodes below a node on all levels', async () => {
      const path = await root()
      for (const below of ['/a', '/a/b', '/a/b/c', '/d']) await client.create(path + below, EMPTY)
      expect(await client.allChildrenNumber(path)).toBe(4)
      expect(await client.allChildrenNumber(`${path}/a/b/c`)).toBe(0)
      expect(await open({}, path).allChildrenNumber('/a')).toBe(2)
      expect(await failure(client.allChildrenNumber(`${path}/none`))).toMatchObject({
        code: 'COORDINATION_NO_NODE',
        message: expect.stringContaining('allChildrenNumber'),
      })
    })

    it('ends an ephemeral node with its session', async () => {
      const path = `${await root()}/ephemeral`
      const owner = open()
      const { stat } = await owner.create(path, EMPTY, { mode: 'ephemeral' })
      expect(stat.ephemeralOwner).toBe(owner.session!.id)
      const gone = watcher()
      expect(await client.exists(path, { watch: gone.watch })).toBeDefined()
      await owner.close()
      expect(await gone.event).toEqual({ type: 'deleted', path })
    })

    it('lists the ephemeral nodes of its own session at and below a node', async () => {
      const path = await root()
      const own = open({}, path)
      await client.create(`${path}/a`, EMPTY)
      for (const mine of ['/a/mine', '/ab', '/a/also']) await own.create(mine, EMPTY, { mode: 'ephemeral' })
      await client.create(`${path}/a/others`, EMPTY, { mode: 'ephemeral' })
      expect([...(await own.ephemerals('/'))].sort()).toEqual(['/a/also', '/a/mine', '/ab'])
      expect([...(await own.ephemerals('/a'))].sort()).toEqual(['/a/also', '/a/mine'])
      expect(await own.ephemerals('/ab')).toEqual(['/ab'])
      expect(await client.ephemerals(path)).toEqual([`${path}/a/others`])
      expect(await client.ephemerals(`${path}/none`)).toEqual([])
    })

    it('refuses to create a child of an ephemeral node', async () => {
      const path = `${await root()}/ephemeral`
      await client.create(path, EMPTY, { mode: 'ephemeral' })
      expect(await failure(client.create(`${path}/child`, EMPTY))).toMatchObject({
        code: 'COORDINATION_NO_CHILDREN_FOR_EPHEMERALS',
      })
    })

    it('does all of a multi or nothing', async () => {
      const path = await root()
      const results = await client.multi([
        { type: 'create', path: `${path}/a`, data: utf8('1') },
        { type: 'create', path: `${path}/a/b-`, data: EMPTY, mode: 'persistent-sequential' },
        { type: 'set', path: `${path}/a`, data: utf8('2'), version: 0 },
        { type: 'check', path: `${path}/a`, version: 1 },
        { type: 'delete', path: `${path}/a/b-0000000000` },
      ])
      expect(results.map((result) => result.type)).toEqual(['create', 'create', 'set', 'check', 'delete'])
      expect(results[1]).toMatchObject({ path: `${path}/a/b-0000000000` })
      expect(results[2]).toMatchObject({ stat: { version: 1 } })

      const error = (await failure(
        client.multi([
          { type: 'set', path: `${path}/a`, data: utf8('3') },
          { type: 'delete', path: `${path}/missing` },
          { type: 'create', path: `${path}/c`, data: EMPTY },
        ]),
      )) as MultiError
      expect(error).toMatchObject({ code: 'COORDINATION_NO_NODE', index: 1, outcome: 'not-executed' })
      expect(text((await client.get(`${path}/a`)).data)).toBe('2')
      expect(await client.exists(`${path}/c`)).toBeUndefined()
      expect(await client.multi([])).toEqual([])
    })

    it('answers pipelined calls in order, reads behind the writes before them', async () => {
      const path = await root()
      const seen: string[] = []
      const calls: Promise<unknown>[] = []
      for (let i = 1; i <= 100; i++) {
        calls.push(client.set(path, utf8(String(i))).then(() => seen.push(`set ${i}`)))
        calls.push(client.get(path).then(({ data }) => seen.push(`get ${text(data)}`)))
      }
      await Promise.all(calls)
      const expected: string[] = []
      for (let i = 1; i <= 100; i++) expected.push(`set ${i}`, `get ${i}`)
      expect(seen).toEqual(expected)
    })

    it('fires a watch once, for data, creation, deletion and children', async () => {
      const path = await root()
      const child = `${path}/child`
      const [created, changed, listed, deleted] = [watcher(), watcher(), watcher(), watcher()]
      expect(await client.exists(child, { watch: created.watch })).toBeUndefined()
      await client.children(path, { watch: listed.watch })
      const other = open()
      await other.create(child, EMPTY)
      expect(await created.event).toEqual({ type: 'created', path: child })
      expect(await listed.event).toEqual({ type: 'children-changed', path })
      await client.get(child, { watch: changed.watch })
      await other.set(child, utf8('1'))
      await other.set(child, utf8('2'))
      expect(await changed.event).toEqual({ type: 'data-changed', path: child })
      await client.exists(child, { watch: deleted.watch })
      await other.delete(child)
      expect(await deleted.event).toEqual({ type: 'deleted', path: child })
      await client.sync(path)
      expect([created.count, listed.count, changed.count, deleted.count]).toEqual([1, 1, 1, 1])
    })

    it('delivers an event before any reply that shows the change, also for its own writes', async () => {
      const path = await root()
      const order: string[] = []
      await client.get(path, { watch: () => order.push('event') })
      await client.set(path, utf8('new')).then(() => order.push('reply'))
      expect(order).toEqual(['event', 'reply'])
    })

    it('reads several nodes as they are at one moment', async () => {
      const path = await root()
      await client.create(`${path}/a`, utf8('1'))
      const reads = [
        { type: 'get', path: '/a' },
        { type: 'children', path: '/' },
        { type: 'get', path: '/none' },
      ] as const
      const [got, listed, none] = await open({}, path).multiRead(reads)
      expect(got).toMatchObject({ type: 'get', data: utf8('1'), stat: { dataLength: 1 } })
      expect(listed).toEqual({ type: 'children', children: ['a'] })
      expect(none).toMatchObject({ type: 'error', error: { code: 'COORDINATION_NO_NODE' } })
      expect(await client.multiRead([])).toEqual([])
      expect(await failure(client.multiRead([{ type: 'set' as 'get', path }]))).toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('reads what is newest everywhere where the server can, and says where it cannot', async () => {
      const path = await root()
      const own = open()
      await own.ready()
      const states: string[] = []
      own.onState((state) => states.push(state))
      const seen = watcher()
      const read = own.get(path, { linearizable: true, watch: seen.watch })
      if (engineName !== 'ZooKeeper') expect((await read).data).toEqual(EMPTY)
      else
        expect(await failure(read)).toMatchObject({
          code: 'COORDINATION_UNIMPLEMENTED',
          outcome: 'not-executed',
        })
      await client.set(path, utf8('1'))
      await own.sync(path)
      expect(seen.count).toBe(engineName !== 'ZooKeeper' ? 1 : 0)
      expect(states).toEqual([])
    })

    it('delivers every change of a node and its list of children, until the watch is closed', async () => {
      const path = await root()
      const node = `${path}/node`
      const changes = await client.watch(node)
      const other = open()
      await other.create(node, EMPTY)
      for (const data of ['1', '2', '3']) await other.set(node, utf8(data))
      await other.create(`${node}/child`, EMPTY)
      await other.delete(`${node}/child`)
      await other.delete(node)
      await client.sync(path)
      const seen = await Promise.all(
        Array.from({ length: 7 }, async () => (await changes.next()).value?.type),
      )
      const set = ['data-changed', 'data-changed', 'data-changed']
      expect(seen).toEqual(['created', ...set, 'children-changed', 'children-changed', 'deleted'])
      const next = changes.next()
      await changes.close()
      expect(await next).toEqual({ done: true, value: undefined })
      expect(await client.isWatched(node)).toBe(false)
      await changes.close()
    })

    it('delivers every change below a node, with paths relative to the chroot', async () => {
      const path = await root()
      const inner = open({}, path)
      const [told, onlyBelow] = [[] as Change[], await inner.watch('/a', { recursive: true })]
      const all = await inner.watch('/', { recursive: true, listener: (change) => told.push(change) })
      for (const below of ['/a', '/a/b', '/ab', '/a/b/c']) await client.create(path + below, EMPTY)
      await client.set(`${path}/a/b`, EMPTY)
      await client.delete(`${path}/a/b/c`)
      await inner.sync('/')
      expect(told).toEqual([
        ...['/a', '/a/b', '/ab', '/a/b/c'].map((each) => ({ type: 'created', path: each })),
        { type: 'data-changed', path: '/a/b' },
        { type: 'deleted', path: '/a/b/c' },
      ])
      const seen: string[] = []
      for await (const change of onlyBelow) {
        seen.push(`${change.type} ${change.path}`)
        if (change.type === 'deleted') break
      }
      expect(seen).not.toContain('created /ab')
      expect(seen).toHaveLength(5)
      expect(await inner.isWatched('/a')).toBe(false)
      await inner.close()
      expect(await all.next()).toEqual({ done: true, value: undefined })
    })

    it('keeps persistent watches where others of the same node fire, or are closed', async () => {
      const path = await root()
      const own = open()
      const [changes, closed, recursive] = [
        await own.watch(path),
        await own.watch(path),
        await own.watch(path, { recursive: true }),
      ]
      const [once, child, last] = [watcher(), watcher(), watcher()]
      await own.get(path, { watch: once.watch })
      await own.children(path, { watch: child.watch })
      await client.set(path, utf8('1'))
      await client.create(`${path}/a`, EMPTY)
      await client.set(path, utf8('2'))
      await client.create(`${path}/b`, EMPTY)
      await own.sync(path)
      expect([once.count, child.count]).toEqual([1, 1])
      await own.get(path, { watch: last.watch })
      await closed.close()
      await recursive.close()
      await client.set(path, utf8('3'))
      expect(await last.event).toEqual({ type: 'data-changed', path })
      await own.sync(path)
      const seen: string[] = []
      for await (const { type } of changes) if (seen.push(type) === 5) break
      expect(seen).toEqual([
        'data-changed',
        'children-changed',
        'data-changed',
        'children-changed',
        'data-changed',
      ])
    })

    it('ends a persistent watch with its signal, at the server too', async () => {
      const path = await root()
      const abort = new AbortController()
      const changes = await client.watch(path, { signal: abort.signal })
      const next = changes.next()
      abort.abort(new Error('enough'))
      await expect(next).rejects.toThrow('enough')
      expect(await changes.next()).toEqual({ done: true, value: undefined })
      expect(await client.isWatched(path)).toBe(false)
      const { signal } = new AbortController()
      await (await client.watch(path, { signal })).close()
      expect(getEventListeners(signal, 'abort')).toEqual([])
    })

    it('forgets all watches of a node when it is asked to', async () => {
      const path = await root()
      const [seen, changes] = [watcher(), await client.watch(path)]
      expect(await client.isWatched(path)).toBe(true)
      await client.get(path, { watch: seen.watch })
      await client.children(path, { watch: seen.watch })
      expect(await client.unwatch(path)).toBe(true)
      expect(await changes.next()).toEqual({ done: true, value: undefined })
      expect(await client.isWatched(path)).toBe(false)
      expect(await client.unwatch(path)).toBe(false)
      await client.set(path, EMPTY)
      await client.sync(path)
      expect(seen.count).toBe(0)
    })

    it('sets no watch where get or children fail', async () => {
      const path = `${await root()}/absent`
      const seen = watcher()
      await failure(client.get(path, { watch: seen.watch }))
      await failure(client.children(path, { watch: seen.watch }))
      await client.create(path, EMPTY)
      await client.create(`${path}/child`, EMPTY)
      await client.sync(path)
      expect(seen.count).toBe(0)
    })

    it('shows a client only what is under its chroot, and creates the chroot', async () => {
      const chroot = `${await root()}/deep/down`
      const inner = open({}, chroot)
      await inner.create('/a', utf8('x'))
      expect(text((await client.get(`${chroot}/a`)).data)).toBe('x')
      const seen = watcher()
      await inner.children('/', { watch: seen.watch })
      const { path } = await inner.create('/s-', EMPTY, { mode: 'persistent-sequential' })
      expect(path).toBe('/s-0000000001')
      expect(await seen.event).toEqual({ type: 'children-changed', path: '/' })
      expect(await inner.multi([{ type: 'create', path: '/m', data: EMPTY }])).toMatchObject([{ path: '/m' }])
    })

    it('refuses a request larger than a packet before it is sent', async () => {
      const path = await root()
      expect(await failure(client.set(path, new Uint8Array(1_100_000)))).toMatchObject({
        code: 'COORDINATION_PACKET_TOO_LARGE',
        outcome: 'not-executed',
      })
      const large = new Uint8Array(1_000_000).fill(7)
      await client.set(path, large)
      expect(Buffer.compare((await client.get(path)).data, large)).toBe(0)
    })

    it('lets a caller give up, and keeps the order of the others', async () => {
      const path = await root()
      const abort = new AbortController()
      const given = client.set(path, utf8('given up'), { signal: abort.signal })
      const kept = client.get(path)
      abort.abort(new Error('enough'))
      await expect(given).rejects.toThrow('enough')
      expect((await kept).stat.version).toBe(1)
    })

    it('refuses calls above the bound at once', async () => {
      const small = open({ maxCalls: 2 })
      await small.ready()
      const calls = [small.sync('/'), small.sync('/')]
      expect(await failure(small.sync('/'))).toMatchObject({
        code: 'COORDINATION_TOO_MANY_IN_FLIGHT',
        outcome: 'not-executed',
      })
      await Promise.all(calls)
      await small.sync('/')
    })

    it('answers everything that was called before close, and nothing after', async () => {
      const path = await root()
      const closing = open()
      await closing.ready()
      const calls = Array.from({ length: 50 }, (_, i) => closing.create(`${path}/${i}`, EMPTY))
      const closed = closing.close()
      await closed
      await Promise.all(calls)
      expect((await client.children(path)).children).toHaveLength(50)
      expect(await failure(closing.get(path))).toMatchObject({ code: 'COORDINATION_CLOSED' })
      await closing.close()
    })

    it('returns the identities of a client from whoAmI', async () => {
      expect(await client.whoAmI()).toEqual([{ scheme: 'ip', user: '127.0.0.1' }])
      const known = open({ credentials: [{ scheme: 'digest', secret: 'alice:secret' }] }, '', 'b%40b:p%2Fw@')
      await known.addAuth({ scheme: 'digest', secret: 'carol:secret' })
      const digests = (await known.whoAmI()).filter(({ scheme }) => scheme === 'digest')
      expect(digests.map(({ user }) => user).toSorted()).toEqual(['alice', 'b@b', 'carol'])
    })

    it('takes credentials at any moment of connecting', async () => {
      const own = open({ credentials: [{ scheme: 'digest', secret: 'first:secret' }] })
      const added: Promise<void>[] = []
      for (let i = 0; i < 20 && own.state !== 'connected'; i++) {
        added.push(own.addAuth({ scheme: 'digest', secret: `user-${i}:secret` }, { timeoutMs: 30_000 }))
        await new Promise((resolve) => setImmediate(resolve))
      }
      await Promise.all(added)
      expect(await own.whoAmI()).toHaveLength(2 + added.length)
    })

    it('grants access to a node only to the identities in its ACL', async () => {
      const path = await root()
      const alice = open({ acl: [acl.auth('all')] }, path, 'alice:secret@')
      await alice.create('/mine', utf8('1'))
      await alice.create('/shown', utf8('2'), { acl: [acl.auth('all'), acl.world('read')] })
      await alice.multi([
        { type: 'create', path: '/multi', data: EMPTY, acl: [acl.ip('127.0.0.0/8', 'read')] },
      ])
      expect(await failure(client.get(`${path}/mine`))).toMatchObject({
        code: 'COORDINATION_NO_AUTH',
        outcome: 'not-executed',
      })
      expect(text((await client.get(`${path}/shown`)).data)).toBe('2')
      expect(await failure(client.set(`${path}/shown`, EMPTY))).toMatchObject({
        code: 'COORDINATION_NO_AUTH',
      })
      expect((await client.get(`${path}/multi`)).data).toEqual(EMPTY)
      expect((await client.getAcl(`${path}/multi`)).acl).toEqual([acl.ip('127.0.0.0/8', 'read')])
      const bob = open()
      await bob.addAuth({ scheme: 'digest', secret: 'alice:secret' })
      expect(text((await bob.get(`${path}/mine`)).data)).toBe('1')
    })

    it('changes an ACL at the version that is named, and masks its digests', async () => {
      const path = `${await root()}/node`
      const alice = open({}, '', 'alice:secret@')
      await client.create(path, EMPTY)
      const digest = acl.digest('alice', 'secret', 'admin', 'read')
      expect(await alice.setAcl(path, [digest, acl.world('read')], { version: 0 })).toMatchObject({
        aversion: 1,
      })
      expect((await alice.getAcl(path)).acl).toEqual([digest, acl.world('read')])
      const { acl: masked, stat } = await client.getAcl(path)
      expect(masked[0]!.id).toEqual({ scheme: 'digest', id: 'alice:x' })
      expect(stat.aversion).toBe(1)
      expect(await failure(client.setAcl(path, [acl.world('all')]))).toMatchObject({
        code: 'COORDINATION_NO_AUTH',
      })
      expect(await failure(alice.setAcl(path, [acl.world('all')], { version: 0 }))).toMatchObject({
        code: 'COORDINATION_BAD_VERSION',
      })
      expect(await failure(client.create(`${path}-`, EMPTY, { acl: [acl.auth('all')] }))).toMatchObject({
        code: 'COORDINATION_INVALID_ACL',
      })
      expect(await failure(client.setAcl(path, []))).toMatchObject({ code: 'OPTION_INVALID' })
    })

    it('rejects unknown credentials, and the client continues without them', async () => {
      const unknown = { scheme: 'nonsense', secret: 'alice:s3cret' }
      const refused = await failure(open({ credentials: [unknown] }).ready({ timeoutMs: 60_000 }))
      expect(refused).toMatchObject({ code: 'COORDINATION_AUTH_FAILED', outcome: 'not-executed' })
      const call = await failure(open({ credentials: [unknown] }).get('/', { timeoutMs: 60_000 }))
      expect(call).toMatchObject({ code: 'COORDINATION_AUTH_FAILED' })
      const own = open()
      const [early, read] = [failure(own.addAuth(unknown)), own.exists('/')]
      expect(await early).toMatchObject({ code: 'COORDINATION_AUTH_FAILED' })
      expect(await read).toBeDefined()
      expect(await failure(own.addAuth(unknown))).toMatchObject({ code: 'COORDINATION_AUTH_FAILED' })
      expect(await own.exists('/')).toBeDefined()
      expect(own.session!.count).toBe(1)
      expect(inspect([refused, call, own], { depth: 9, showHidden: true })).not.toContain('s3cret')
    })

    it('creates containers and nodes with a time to live', async () => {
      const path = await root()
      const container = await client.create(`${path}/container`, EMPTY, { mode: 'container' })
      const ttl = await client.create(`${path}/ttl`, EMPTY, { ttlMs: 3_600_000 })
      expect([container.stat.ephemeralOwner, ttl.stat.ephemeralOwner]).toEqual([0n, 0n])
      await client.create(`${path}/container/child`, EMPTY)
      const sequential = { mode: 'persistent-sequential', ttlMs: 3_600_000 } as const
      expect((await client.create(`${path}/s-`, EMPTY, sequential)).path).toBe(`${path}/s-0000000002`)
      const results = await client.multi([
        { type: 'create', path: `${path}/c`, data: EMPTY, mode: 'container' },
        { type: 'create', path: `${path}/t`, data: EMPTY, ttlMs: 3_600_000 },
      ])
      expect(results).toMatchObject([{ path: `${path}/c` }, { path: `${path}/t` }])
      expect(await failure(client.create(path, EMPTY, { mode: 'ephemeral', ttlMs: 1 }))).toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('reads the version of the server', async () => {
      expect(await client.serverVersion()).toMatch(/^(fenbu \d\S* \(ZooKeeper 3\.8\.0\)|ZooKeeper 3\.8\.0)$/)
    })

    it('takes the largest request beside those of others', async () => {
      const path = await root()
      const [large, other] = [open(), open()]
      await Promise.all([large.ready(), other.ready()])
      const lost: string[] = []
      for (const each of [large, other]) each.onState((state) => lost.push(state))
      for (const bytes of [1_047_600, 1_048_400]) {
        const calls = [large.set(path, new Uint8Array(bytes)), large.set(path, new Uint8Array(600_000))]
        for (let i = 0; i < 20; i++) calls.push(other.set(path, EMPTY))
        await Promise.all(calls)
      }
      expect(lost).toEqual([])
    })

    it('makes any operation of the table', async () => {
      const path = await root()
      const own = open()
      await own.create(`${path}/mine`, utf8('data'), { mode: 'ephemeral' })
      expect(await own.call(operations.getEphemerals, { prefix: path })).toEqual({ paths: [`${path}/mine`] })
      const parts = [
        { operation: operations.getData, request: { path: `${path}/mine`, watch: false } },
        { operation: operations.getChildren, request: { path: `${path}/none`, watch: false } },
      ]
      const [found, absent] = await own.call(operations.multiRead, parts)
      expect(text((found!.reply as { data: Uint8Array }).data)).toBe('data')
      expect(absent).toMatchObject({ operation: undefined, error: -101 })
      expect(await failure(own.call(operations.getAcl, { path: `${path}/none` }))).toMatchObject({
        code: 'COORDINATION_NO_NODE',
      })
      expect(await failure(own.call(operations.ping as never, undefined))).toMatchObject({
        code: 'OPTION_INVALID',
      })
    })

    it('resumes its session after a server restart: ephemerals stay, and watches report missed changes', async () => {
      const path = await root()
      const states: string[] = []
      client.onState((state) => states.push(state))
      const { id } = client.session!
      await client.create(`${path}/mine`, EMPTY, { mode: 'ephemeral' })
      const [later, created] = [watcher(), watcher()]
      await client.get(path, { watch: later.watch })
      await client.exists(`${path}/created`, { watch: created.watch })
      const changes = await client.watch(path, { recursive: true })
      const suspended = new Promise<void>((resolve) => {
        const off = client.onState((state) => {
          if (state !== 'suspended') return
          off()
          resolve()
        })
      })
      await engine.kill()
      await suspended
      const waited = client.get(path, { timeoutMs: 20_000 })
      const early = await failure(client.get(path, { timeoutMs: 50 }))
      expect(early).toMatchObject({ code: 'COORDINATION_REQUEST_TIMEOUT', outcome: 'not-executed' })
      await engine.start()
      await waited
      expect(states).toEqual(['suspended', 'connected'])
      expect(client.session).toMatchObject({ id, count: 1 })
      expect(await client.exists(`${path}/mine`)).toBeDefined()
      expect([later.count, created.count]).toEqual([0, 0])
      await client.multi([
        { type: 'set', path, data: utf8('changed') },
        { type: 'create', path: `${path}/created`, data: EMPTY },
      ])
      expect(await later.event).toEqual({ type: 'data-changed', path })
      expect(await created.event).toEqual({ type: 'created', path: `${path}/created` })
      // Other clients have changed the server meanwhile, so the watch may also report a missed change.
      const told: string[] = []
      for await (const { type } of changes) if (type !== 'missed' && told.push(type) === 2) break
      expect(told).toEqual(['data-changed', 'created'])
    })
  })
}
