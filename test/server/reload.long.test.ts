import { spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect as connectTls } from 'node:tls'
import { expect, it, onTestFinished } from 'vitest'
import { connectDataSets } from '../../src/kv/index.ts'
import { CLI } from '../built-package.ts'
import { freePort } from '../free-port.ts'
import { createAuthority, issueCertificate } from '../platform/host/issue-certificate.ts'

/** The users shop and ops. The password of ops is `operator`. */
const USERS = JSON.parse(readFileSync('test/tools/cli/fixtures/users-1.json', 'utf8'))
const FILES = ['ca.crt', 'member.crt', 'member.key', 'users.json']

it('members follow a mounted secret with a new authority and new users, and ignore invalid files', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-reload-'))
  const children = []
  onTestFinished(async () => {
    await Promise.all(children.map((member) => member.kill()))
    rmSync(folder, { recursive: true })
  })
  const at = (name) => join(folder, name)
  const tls = () => {
    const [ca, cert, key] = FILES.map((name) => readFileSync(at(name), 'utf8'))
    return { ca, cert, key }
  }

  /** Writes a new version of all files, and swaps the link as the kubelet does. */
  async function mount(version, users) {
    mkdirSync(at(version))
    await createAuthority(at(version), 'ca')
    await issueCertificate(at(version), 'ca', 'member', 'IP:127.0.0.1')
    writeFileSync(at(`${version}/users.json`), JSON.stringify(users), { mode: 0o600 })
    symlinkSync(version, at('..data_tmp'))
    renameSync(at('..data_tmp'), at('..data'))
  }

  const [a, b, amqp, zookeeper] = [await freePort(), await freePort(), await freePort(), await freePort()]
  function start(port, ...more) {
    const flags = {
      port,
      data: at(`data-${port}`),
      cluster: `127.0.0.1:${a},127.0.0.1:${b}`,
      users: at('users.json'),
      'tls-ca': at('ca.crt'),
      'tls-cert': at('member.crt'),
      'tls-key': at('member.key'),
      'log-format': 'json',
    }
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value])
    const child = spawn(process.execPath, [CLI, 'server', ...args, ...more])
    const closed = once(child, 'close')
    const records = []
    const lines = createInterface(child.stderr).on('line', (line) => records.push(JSON.parse(line)))
    const member = {
      kill: () => child.kill('SIGKILL') && closed,
      /** Takes the first record of this event, or with this text in its problem, from the log. */
      async next(wanted) {
        const indexOf = () =>
          records.findIndex(({ event, problem }) => event === wanted || problem?.includes(wanted))
        while (indexOf() < 0) await once(lines, 'line')
        return records.splice(indexOf(), 1)[0]
      },
    }
    children.push(member)
    return member
  }

  async function expectServed() {
    for (const port of [a, amqp, zookeeper]) {
      const socket = connectTls({ host: '127.0.0.1', port, ...tls() })
      await once(socket, 'secureConnect')
      expect(socket.getPeerCertificate().serialNumber).toBe(new X509Certificate(tls().cert).serialNumber)
      socket.destroy()
    }
  }

  async function write(name) {
    await using sets = connectDataSets(`fenbu://${name}:operator@127.0.0.1:${a}`, { tls: tls() })
    await sets.open('any').put('key', name, { timeoutMs: 60_000 })
  }

  await mount('v1', USERS)
  for (const name of FILES) symlinkSync(`..data/${name}`, at(name))
  const first = start(a, '--amqp', amqp, '--zookeeper', zookeeper)
  const second = start(b)
  await Promise.all([first.next('server.ready'), second.next('server.ready')])

  // The new file renames ops, and has another secret.
  const users = USERS.users.map((user) => (user.name === 'ops' ? { ...user, name: 'admin' } : user))
  await mount('v2', { ...USERS, users, secret: 'a secret that no running member has' })
  await first.next('tls.reloaded')
  await first.next('keeps the old one until it is restarted')
  await expectServed()
  await write('admin')
  await expect(write('ops')).rejects.toMatchObject({ code: 'KV_AUTH_FAILED' })

  writeFileSync(at('users.json'), '{ "format": 1, "secret": "short" }')
  const key = tls().key
  writeFileSync(at('member.key'), '')
  expect((await first.next('users.rejected')).error.message).toContain('"secret" must be a string')
  expect((await first.next('tls.rejected')).error.message).toContain('member.key cannot be used: it is empty')
  writeFileSync(at('member.key'), key)
  await expectServed()
  await write('admin')

  // A write needs both members. The restarted one knows only the new authority, and only the old secret.
  await second.kill()
  writeFileSync(at('users.json'), JSON.stringify({ ...USERS, users }))
  await start(b).next('server.ready')
  await write('admin')
})
