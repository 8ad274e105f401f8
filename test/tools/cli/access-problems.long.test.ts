import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { startServer } from '../../../src/server/index.ts'
import { withUsers } from '../../../src/tools/cli/server/server-users.ts'
import { EXIT, fenbu } from './command-line.ts'

const fileOf = (name) => `test/platform/host/certificates/${name}`
const pem = (name) => readFileSync(fileOf(name), 'utf8')
const OWN = { cert: pem('server.crt'), key: pem('server.key') }
/** Longer than a test may take, so that a command which waits for its timeout fails the test. */
const NEVER_MS = [600_000]
/** After a failure of TLS, a command keeps trying until its timeout. A busy machine may need a longer one for the first attempt. */
const RISING_MS = [60, 1_000, 10_000]

const SERVERS = {
  plain: {},
  secure: { tls: OWN },
  expired: { tls: { ...OWN, cert: pem('expired.crt') } },
  misnamed: { tls: { cert: pem('host.crt'), key: pem('host.key') } },
  mutual: { tls: { ...OWN, ca: pem('ca.crt'), requireClientCertificate: true } },
  users: {},
}

const FOREIGN = ['--tls-cert', fileOf('host.crt'), '--tls-key', fileOf('host.key')]

/** Each cause, the server and the authority that produce it, and what the first line must say. */
const TLS_CAUSES = [
  ['an untrusted certificate', 'secure', 'untrusted-ca.crt', 'certificate is not trusted', '--tls-ca'],
  ['an expired certificate', 'expired', 'expired.crt', 'certificate has expired', 'renew'],
  ['a certificate of another name', 'misnamed', 'names-ca.crt', 'is for another name', 'use a name'],
  ['no client certificate', 'mutual', 'ca.crt', 'requires a valid client certificate', '--tls-cert'],
]

/** The server only hangs up, so the cause takes a probe. */
const HANG_UPS = [
  ['TLS on a plain port', 'plain', ['--tls-ca', fileOf('ca.crt')], /does not speak TLS.*; leave out/],
  ['no TLS on a TLS port', 'secure', [], /requires TLS; .*--tls-ca/],
  [
    'a foreign client certificate',
    'mutual',
    ['--tls-ca', fileOf('ca.crt'), ...FOREIGN],
    /valid client certificate; .*--tls-cert/,
  ],
]

const CLIENT_COMMANDS = [
  'doctor',
  'zk ls',
  'services',
  'call order buy',
  'rules get',
  'locks',
  'id next --scheme strict',
  'mq queues',
  'mq get orders',
  'mq publish orders text',
]
/** It has no flag for its timeout. */
const TX_LIST = 'tx list --database orders=sqlite:FOLDER/orders.db'
/** These authenticate with a secret or a certificate, and not as a user. */
const ADMIN_COMMANDS = ['cluster status', 'backup FOLDER/backup']

const servers = {}
let folder: string

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fenbu-access-'))
  await writeFile(join(folder, 'orders.db'), '')
  for (const [name, own] of Object.entries(SERVERS)) {
    const options = { temporary: true, port: 0, drainTimeoutMs: 100, ...own }
    const users = name === 'users' ? 'test/tools/cli/fixtures/users-1.json' : undefined
    servers[name] = await startServer(users ? await withUsers(options, users) : options)
  }
})

afterAll(async () => {
  await Promise.all(Object.values(servers).map((server) => server.close()))
  await rm(folder, { recursive: true })
})

const urlOf = (server, login = '') => `fenbu://${login}127.0.0.1:${servers[server].port}`

/** The commands whose output does not match, each with that output. */
async function unexplained(
  commands,
  flags,
  pattern,
  timeoutsMs = NEVER_MS,
  partOf = (text) => text.split('\n')[0],
) {
  const found = new Map()
  for (const command of commands)
    for (const timeoutMs of timeoutsMs) {
      const args = command.split(' ').map((word) => word.replace('FOLDER', folder))
      const timeout = command === TX_LIST ? [] : ['--timeout-ms', `${timeoutMs}`]
      const { exitCode, stdout, stderr } = await fenbu(...args, ...flags, ...timeout)
      found.set(command, stdout + stderr)
      if (exitCode === EXIT.FAILED && pattern.test(partOf(stdout + stderr))) found.delete(command)
      if (!found.has(command)) break
    }
  return [...found]
}

it.each(HANG_UPS)('doctor names %s, and the other commands refer to it', async (_, server, tls, pattern) => {
  const flags = ['--url', urlOf(server), ...tls]
  expect(await unexplained(['doctor'], flags, pattern)).toEqual([])

  const others = [...CLIENT_COMMANDS.slice(1), ...ADMIN_COMMANDS]
  const hint = /only one side uses TLS, or if it refuses the client certificate; run fenbu doctor/
  expect(await unexplained(others, flags, hint, RISING_MS, String)).toEqual([])
})

describe('the first line of each command names the cause and the remedy', () => {
  it.each(TLS_CAUSES)('of %s', async (_cause, server, authority, what, todo) => {
    const flags = ['--url', urlOf(server), '--tls-ca', fileOf(authority)]
    const pattern = new RegExp(`${what}.*; .*${todo}`)
    expect(await unexplained([...CLIENT_COMMANDS, ...ADMIN_COMMANDS], flags, pattern, RISING_MS)).toEqual([])
  })

  it.each([
    ['a wrong password', 'nobody:wrong@', /rejects the user or the password; correct them/],
    ['no password', '', /password; .*put user:password@ into the URL/],
  ])('of %s', async (_cause, login, pattern) => {
    expect(
      await unexplained([...CLIENT_COMMANDS, TX_LIST], ['--url', urlOf('users', login)], pattern),
    ).toEqual([])
  })

  it('of a missing or wrong secret', async () => {
    await writeFile(join(folder, 'secret'), 'another secret of enough length')
    for (const secret of [[], ['--admin-secret-file', join(folder, 'secret')]]) {
      const flags = ['--url', urlOf('users'), ...secret]
      expect(await unexplained(['backup FOLDER/backup'], flags, /the secret .*; give .*--users/)).toEqual([])
    }
  })
})

it('a command blames no TLS setting for a proxy that hangs up', async () => {
  const proxy = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  onTestFinished(() => void proxy.close())
  await once(proxy, 'listening')
  const flags = ['--url', `fenbu://127.0.0.1:${proxy.address().port}`]
  for (const tls of [[], ['--tls-ca', fileOf('ca.crt')]])
    expect(await unexplained(['zk ls'], [...flags, ...tls], /^fenbu: (?!the server)/, RISING_MS)).toEqual([])
})

it('a command names the cause with the TLS parameters of a broker URL', async () => {
  const url = `amqps://127.0.0.1:${servers.secure.port}?cacertfile=${fileOf('untrusted-ca.crt')}`
  expect(await unexplained(['doctor', 'mq get orders'], ['--url', url], /is not trusted/, RISING_MS)).toEqual(
    [],
  )
})
