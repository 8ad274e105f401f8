// An account that lacks a right, or a server that lacks a command: the error and `fenbu doctor` name it.
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { acl, connect as connectCoordination } from '../../../src/coordination/internal.ts'
import { openRuleStore } from '../../../src/governance/rules/url-rules.ts'
import { connect as connectLocks } from '../../../src/lock/index.ts'
import { openRegistry } from '../../../src/registry/index.ts'
import { startServer } from '../../../src/server/index.ts'
import { connect as connectSessions } from '../../../src/session/index.ts'
import { type RealRedis, startRealRedis } from '../../interop/real-redis.ts'
import { command } from '../../interop/real-redis-topologies.ts'
import { adviceFor, failureOf, PATIENT } from './missing-rights.ts'

async function logIn(url, options = {}) {
  await using sessions = await connectSessions(url, { namespace: 'shop', ...PATIENT, ...options })
  await sessions.create({ userId: 'ada' })
}

async function setRules(url) {
  await using store = await openRuleStore(url, PATIENT)
  await store.set({ format: 1, rules: [] })
}

async function lock(url) {
  await using locks = connectLocks(url, PATIENT)
  await locks.lock('job')
}

describe('Redis', () => {
  let redis: RealRedis
  beforeAll(async () => {
    redis = await startRealRedis(['--rename-command', 'zrangebyscore', ''])
  })
  afterAll(() => redis.stop())

  async function userWith(...rules) {
    await command(redis.port, 'acl', 'setuser', 'shop', 'reset', 'on', '>secret', '+@all', ...rules)
    return redis.url.replace('//', '//shop:secret@')
  }

  it('a command that a script needs', async () => {
    const url = await userWith('~*', '&*', '-time')
    expect(await failureOf(() => logIn(url))).toMatch(/needs \+time|'time'/)
    expect(await adviceFor(url)).toContain('may not run time (for sessions, locks, registry, limits)\n')
  })

  it('scripts', async () => {
    const url = await userWith('~*', '-@scripting')
    expect(await failureOf(() => logIn(url))).toContain("'evalsha'")
    expect(await adviceFor(url)).toContain('+evalsha')
  })

  it('the keys, with their namespace and without the rest', async () => {
    const url = await userWith('~fenbu:*')
    expect(await failureOf(() => logIn(`${url}?namespace=shop`))).toContain('the keys ~shop:fenbu:*')
    expect(await failureOf(() => logIn(url, { takeOver: {} }))).toContain('the keys ~sess:*')
    expect(await adviceFor(`${url}?namespace=shop`)).toContain('the keys ~shop:fenbu:*')
  })

  it('the channels', async () => {
    const url = await userWith('~*', 'resetchannels')
    expect(await failureOf(() => setRules(url))).toContain('the channels &fenbu:*')
    expect(await adviceFor(url)).toContain('&fenbu:*')
  })

  it('a disabled command', async () => {
    await using locks = connectLocks(redis.url, PATIENT)
    await locks.lock('job')
    // Only a contended lock needs the command.
    expect(await failureOf(() => lock(redis.url))).toContain('disabled or renamed zrangebyscore')
    expect(await adviceFor(redis.url)).toMatch(
      /^the server has disabled or renamed zrangebyscore \(for locks, registry\)\n/,
    )
  })
})

it('an ACL of a znode', async () => {
  await using server = await startServer({
    temporary: true,
    port: 0,
    only: ['coordination'],
    drainTimeoutMs: 0,
  })
  const admin = connectCoordination(server.url)
  onTestFinished(() => admin.close())
  expect(await adviceFor(server.url)).toBe('')
  expect(await admin.exists('/fenbu')).toBeUndefined()

  await admin.setAcl('/', [acl.world('read', 'admin')])
  expect(await failureOf(() => lock(server.url))).toContain('create /fenbu: NO_AUTH')
  expect(await adviceFor(server.url)).toContain('the ACL of / denies this user the permission create')

  // Once its own znode exists, the user needs no permission to create it.
  await admin.setAcl('/', [acl.world('all')])
  await admin.ensure('/fenbu')
  await admin.setAcl('/', [acl.world('read')])
  await lock(server.url)
  await setRules(server.url)
  await using registry = await openRegistry(server.url, { cacheFolder: false })
  await registry.register({ service: 'order', host: 'order.test', port: 1 }, PATIENT)
  expect(await adviceFor(server.url)).toBe('')
})
